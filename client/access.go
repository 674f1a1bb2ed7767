package client

import (
	"context"
	"net/http"

	"github.com/dsvault/dsv"
)

// Who lists the bindings and tokens that have a right to a secret, with the rules that grant it. It also lists the
// admin tokens that can grant one. The secret need not exist. The client's token needs the right observe.
func (c *Client) Who(ctx context.Context, p dsv.Path) ([]dsv.Rights, error) {
	all := []dsv.Rights{}
	for after := ""; ; {
		var page struct {
			Rights []dsv.Rights
			Next   string
		}
		q := newAccessCall("who", p)
		q.param("after", after)
		if _, err := c.fetch(ctx, q, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Rights...)
		if page.Next <= after {
			return all, nil
		}
		after = page.Next
	}
}

// Explain returns what a subject may do with a secret, and why. The zero Subject is the client itself. To ask about any
// other, the token needs the right observe. The secret need not exist.
func (c *Client) Explain(ctx context.Context, p dsv.Path, who dsv.Subject) (rights dsv.Rights, err error) {
	q := newAccessCall("explain", p)
	q.param("token", who.Token)
	q.param("binding", who.Binding)
	q.param("role", who.Role)
	_, err = c.fetch(ctx, q, &rights)
	return rights, err
}

func newAccessCall(route string, p dsv.Path) *call {
	q := newReadCall("access "+route, http.MethodGet, p.String(), "/v1/access/"+route)
	q.param("namespace", p.NS.String())
	q.param("key", p.Key.String())
	return q
}
