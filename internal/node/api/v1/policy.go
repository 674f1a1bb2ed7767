package v1

import "github.com/dsvault/dsv"

// listPolicy is GET /v1/policy.
func (c call) listPolicy() error {
	policy, next, err := c.Gateway.Access.ListPolicy(c.Context(), c.Session, c.query.Get("after"))
	return c.reply(struct {
		dsv.Policy
		Next string `json:"next"`
	}{policy, next}, err)
}

// whoami is GET /v1/whoami.
func (c call) whoami() error { return c.reply(c.Session.Identity(), nil) }
