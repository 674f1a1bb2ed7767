// Package e2e_test tests the end-to-end client against honest members: it answers as a gateway does, does without a
// member that hangs, and says what is wrong. These tests cannot lie beside client/e2e, because go mod tidy would then
// download the libraries of a node for every program that imports it.
package e2e_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/dev"
)

// started is the cluster that all tests share. The prefix "safe" is protected, and so are its rotation records.
var started *dev.Cluster

func TestMain(m *testing.M) {
	started = must(dev.Start(context.Background(), dev.Options{Memory: true, Protect: []string{"safe", "rotation/safe"}}))
	defer started.Close()
	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func exported(name string) []byte {
	for _, line := range started.Exports() {
		if value, ok := strings.CutPrefix(line, "export "+name+"="); ok {
			return []byte(strings.Trim(value, "'"))
		}
	}
	return nil
}

func ordinary(t testing.TB) *client.Client {
	c := must(client.New(client.Config{Endpoints: started.Endpoints(), CAPEM: exported("DSV_CA_PEM"), Token: dsv.SecretOf(exported("DSV_TOKEN"))}))
	t.Cleanup(c.Close)
	return c
}

// pinned returns an end-to-end client. What cfg leaves out is that of the cluster.
func pinned(t testing.TB, cfg client.Config, through e2e.Transport) *client.Client {
	if cfg.Endpoints == nil {
		cfg.Endpoints = started.Endpoints()
	}
	if cfg.Token.Len() == 0 && cfg.TokenFile == "" {
		cfg.Token = started.EndToEndToken()
	}
	cfg.Fingerprint = cmp.Or(cfg.Fingerprint, started.Fingerprint())
	cfg.Connect = through.Connect
	c := must(client.New(cfg))
	t.Cleanup(c.Close)
	return c
}

func endToEnd(t testing.TB) *client.Client { return pinned(t, client.Config{}, e2e.Transport{}) }

// fresh returns a namespace under root that no test has used.
func fresh(root string) dsv.Namespace {
	return must(dsv.ParseNamespace(root + "/" + strings.ToLower(rand.Text())))
}

func in(ns dsv.Namespace, key string) dsv.Path { return dsv.Path{NS: ns, Key: must(dsv.ParseKey(key))} }

func text(s string) dsv.Secret { return dsv.SecretOf([]byte(s)) }

func wantError(t *testing.T, err error, code dsv.Code, words ...string) {
	t.Helper()
	if dsv.CodeOf(err) != code || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(err.Error(), w) }) {
		t.Errorf("got %v (%s), want %s with %q", err, dsv.CodeOf(err), code, words)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// before returns a transport that calls f before each request, and fails with its error.
func before(f func(dsv.NodeID, *http.Request) error) e2e.Transport {
	return e2e.Transport{Wrap: func(member dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if err := f(member, r); err != nil {
				return nil, err
			}
			return next.RoundTrip(r)
		})
	}}
}
