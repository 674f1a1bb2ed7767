// Package e2etest plays either side of the end-to-end protocol by hand, so that a test can break its rules.
package e2etest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"

	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// Caller sends single messages to members, and checks nothing.
type Caller struct {
	name      string
	transport *http.Transport
}

// NewCaller returns a caller that names a token, and connects with a key.
func NewCaller(name string, key ed25519.PrivateKey) *Caller {
	return &Caller{name, &http.Transport{TLSClientConfig: e2e.ClientTLS(key)}}
}

// Close closes the connections.
func (c *Caller) Close() { c.transport.CloseIdleConnections() }

// Send posts a body, or sends a GET if body is nil.
func (c *Caller) Send(ctx context.Context, url string, body []byte) (Reply, error) {
	method := http.MethodPost
	if body == nil {
		method = http.MethodGet
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return Reply{}, err
	}
	req.Header.Set(e2e.HeaderCaller, c.name)
	return ReadReply(c.transport.RoundTrip(req))
}

// Reply is a response whose body has been read in full.
type Reply struct {
	Status int
	Header http.Header
	Body   []byte
}

// ReadReply reads the result of a round trip.
func ReadReply(resp *http.Response, err error) (Reply, error) {
	if err != nil {
		return Reply{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return Reply{resp.StatusCode, resp.Header, body}, err
}

// HTTPResponse is the inverse of ReadReply.
func (a Reply) HTTPResponse() *http.Response {
	return &http.Response{StatusCode: a.Status, Header: a.Header.Clone(), Body: io.NopCloser(bytes.NewReader(a.Body))}
}

// Err returns nil for a success, and else the refusal.
func (a Reply) Err() error {
	if a.Status == http.StatusOK {
		return nil
	}
	return fmt.Errorf("%d %s", a.Status, a.Body)
}

// Decode reads the message of a body, and returns the parts after it.
func Decode(body []byte, message any) ([][]byte, error) {
	parts, err := e2e.Split(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %.300q", err, body)
	}
	return parts[1:], e2e.Decode(parts[0], message)
}
