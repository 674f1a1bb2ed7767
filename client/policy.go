package client

import (
	"context"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
)

// WhoAmI returns the identity of the client's token, its rights and its expiry.
func (c *Client) WhoAmI(ctx context.Context) (id dsv.Identity, err error) {
	_, err = c.fetch(ctx, newReadCall("whoami", http.MethodGet, "", "/v1/whoami"), &id)
	return id, err
}

// Policy lists all roles, issuers and bindings, sorted by name. The token needs the right observe.
func (c *Client) Policy(ctx context.Context) (dsv.Policy, error) {
	var all dsv.Policy
	for after := ""; ; {
		var page struct {
			dsv.Policy
			Next string
		}
		if _, err := c.fetch(ctx, newListCall("policy", "/v1/policy", "", &dsv.ListOptions{After: after}), &page); err != nil {
			return dsv.Policy{}, err
		}
		all.Roles = append(all.Roles, page.Roles...)
		for _, issuer := range page.Issuers {
			issuer.Kind = strings.TrimSuffix(issuer.Kind, dsv.EndToEndKindSuffix)
			all.Issuers = append(all.Issuers, issuer)
		}
		all.Bindings = append(all.Bindings, page.Bindings...)
		if page.Next <= after {
			return all, nil
		}
		after = page.Next
	}
}
