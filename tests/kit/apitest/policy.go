package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// ListPolicy returns an empty policy. Roles, issuers and bindings are tested on real nodes.
func (c *Coordinator) ListPolicy(context.Context, *coordinator.Session, string) (dsv.Policy, string, error) {
	err := c.enter("policy list")
	defer c.mu.Unlock()
	return dsv.Policy{Roles: []dsv.Role{}, Issuers: []dsv.Issuer{}, Bindings: []dsv.Binding{}}, "", err
}
