package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// ListPolicy returns an empty policy. Roles, issuers and bindings are tested on real nodes.
func (c *Gateway) ListPolicy(context.Context, *gateway.Session, string) (dsv.Policy, string, error) {
	err := c.enter("policy list")
	defer c.mu.Unlock()
	return dsv.Policy{Roles: []dsv.Role{}, Issuers: []dsv.Issuer{}, Bindings: []dsv.Binding{}}, "", err
}

// WhoCanAccess reports only the caller.
func (c *Gateway) WhoCanAccess(ctx context.Context, s *gateway.Session, p dsv.Path, _ string) ([]dsv.Rights, string, error) {
	rights, err := c.Explain(ctx, s, p, dsv.Subject{})
	return []dsv.Rights{rights}, "", err
}

// Explain answers for the caller, whatever the subject.
func (c *Gateway) Explain(_ context.Context, s *gateway.Session, p dsv.Path, _ dsv.Subject) (dsv.Rights, error) {
	err := c.enter("explain")
	defer c.mu.Unlock()
	return auth.Explain(s.Caller, p), err
}
