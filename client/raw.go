package client

import (
	"context"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
)

// RawRequest is a request to any route of the native API.
type RawRequest struct {
	Method         string
	Path           string // begins with /v1/, is escaped as in a URL, and may have a query
	Body           []byte // JSON, or empty
	IdempotencyKey string // Without one, only a GET is sent again once it may have reached a node.

	Position *dsv.Position // If it is not nil, it gets the DSV-Position of a successful response, or else zero.
}

// Raw sends r with the client's token, retries and failover, and returns the status and the body of a successful
// response. Any other response is a *dsv.Error. The caller clears a body that may hold a value.
func (c *Client) Raw(ctx context.Context, r RawRequest) (status int, body []byte, err error) {
	if !strings.HasPrefix(r.Path, "/v1/") {
		return 0, nil, dsv.Invalid("path", "must begin with /v1/")
	}
	q := &call{op: "request", method: r.Method, url: r.Path, body: r.Body, read: r.Method == http.MethodGet}
	q.header = http.Header{"Accept": {"application/json"}}
	if len(r.Body) > 0 {
		q.header.Set("Content-Type", "application/json")
		q.valueNS = namespaceIn(r.Path)
	}
	if r.IdempotencyKey != "" {
		q.header.Set("Idempotency-Key", r.IdempotencyKey)
	}
	a, err := c.do(ctx, q)
	if err != nil {
		return 0, nil, err
	}
	if r.Position != nil {
		*r.Position = a.position
	}
	return a.status, a.body, nil
}
