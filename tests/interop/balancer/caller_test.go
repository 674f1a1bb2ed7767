package balancer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/keys/identity"
)

const (
	// namespace has an encoded slash, so every test fails if a balancer decodes it.
	namespace = "/v1/ns/shop%2Fprod"
	secrets   = namespace + "/secrets/"

	// callerAddress differs from the address of the balancers, which is 127.0.0.1.
	callerAddress = "127.0.0.2"

	keepAlive      = true
	newConnections = false
)

// caller is a plain HTTP client: it knows one address, sends no idempotency key, and counts a retry as a failure.
type caller struct {
	client *http.Client
	url    string
	header http.Header
}

func (b *balancer) caller(t *testing.T, reuse bool) *caller {
	conf, err := identity.HTTPClientTLS(b.ca)
	must(t, err)
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(callerAddress)}}
	transport := &http.Transport{TLSClientConfig: conf, DisableKeepAlives: !reuse, DialContext: dialer.DialContext}
	t.Cleanup(transport.CloseIdleConnections)
	token := strings.TrimSpace(readFile(t, b.cluster.Layout().Token()))
	return &caller{
		client: &http.Client{Transport: transport, Timeout: waitTimeout},
		url:    b.url(),
		header: http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/octet-stream"}},
	}
}

func (c *caller) open(method, path string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequest(method, c.url+path, body)
	if err != nil {
		return nil, err
	}
	r.Header = c.header.Clone()
	tries := 0
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { tries++ }}
	resp, err := c.client.Do(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err == nil && tries > 1 {
		_ = resp.Body.Close()
		return nil, errors.New("the connection broke, and net/http repeated the request")
	}
	return resp, err
}

// send returns the body of the answer, and an error unless its status is 2xx.
func (c *caller) send(method, path string, body io.Reader) (string, error) {
	resp, err := c.open(method, path, body)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, answer)
	}
	return string(answer), err
}

func (c *caller) call(method, path, body string) (string, error) {
	return c.send(method, path, strings.NewReader(body))
}

// put writes a new value.
func (c *caller) put(key string) error {
	_, err := c.call(http.MethodPut, secrets+key+"?upsert=true", rand.Text())
	return err
}

// create makes a new secret with POST, which nginx treats differently from PUT.
func (c *caller) create() error {
	_, err := c.call(http.MethodPost, secrets+"K"+rand.Text(), "value")
	return err
}

func (c *caller) get(key string) error {
	_, err := c.call(http.MethodGet, secrets+key, "")
	return err
}
