package apitest

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// Reply is a response whose body has been read in full.
type Reply struct {
	*http.Response
	Text string // the body
}

// Call sends a request on a new connection. Each header is a line "Name: value". The body is JSON unless a
// header says otherwise.
func Call(t testing.TB, n *Node, method, path, token, body string, headers ...string) Reply {
	t.Helper()
	r, err := http.NewRequest(method, n.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if r.Header.Get(name) != "" && name != "Content-Type" {
			r.Header.Add(name, value)
		} else {
			r.Header.Set(name, value)
		}
	}
	return Do(t, n, r)
}

// Do sends r on a new connection.
func Do(t testing.TB, n *Node, r *http.Request) Reply {
	t.Helper()
	tr := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}}
	defer tr.CloseIdleConnections()
	resp, err := tr.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return Reply{resp, string(b)}
}

// MustStatus ends the test unless the answer has the status.
func MustStatus(t testing.TB, r Reply, status int) {
	t.Helper()
	if r.StatusCode != status {
		t.Fatalf("%s %s: status %d, want %d: %s", r.Request.Method, r.Request.URL, r.StatusCode, status, r.Text)
	}
}

// MustProblem returns the problem document of an answer, which must have the status and the code.
func MustProblem(t testing.TB, r Reply, status int, code dsv.Code) dsv.Problem {
	t.Helper()
	MustStatus(t, r, status)
	var p dsv.Problem
	d := json.NewDecoder(strings.NewReader(r.Text))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil {
		t.Fatalf("%v: %s", err, r.Text)
	}
	if p.Code != code || p.Status != status || r.Header.Get("Content-Type") != "application/problem+json" {
		t.Fatalf("got %d %s (%s), want %d %s: %s", p.Status, p.Code, r.Header.Get("Content-Type"), status, code, r.Text)
	}
	if p.RequestID == "" || p.RequestID != r.Header.Get("X-Request-Id") || r.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("request id %q, headers %v", p.RequestID, r.Header)
	}
	return p
}

// NewClient returns a client of the nodes, which is closed when the test ends.
func NewClient(t testing.TB, token string, nodes ...*Node) *client.Client {
	t.Helper()
	cfg := client.Config{Token: dsv.SecretOf([]byte(token)), RootCAs: nodes[0].Roots}
	for _, n := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, n.URL)
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// MustPath parses a path.
func MustPath(t testing.TB, ns, key string) dsv.Path {
	t.Helper()
	p, err := dsv.ParsePath(ns, key)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
