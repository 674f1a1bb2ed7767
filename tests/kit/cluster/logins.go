package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Trust creates an issuer, and a role and a binding of its name, through which a subject gets all rights for ttl.
// It returns once every node has them. An ordinary issuer needs Options.SharedAudience.
func (c *Cluster) Trust(ctx context.Context, i dsv.Issuer, subject string, ttl time.Duration) error {
	gateway, err := c.Client()
	if err != nil {
		return err
	}
	defer gateway.Close()
	set := func(s *auth.Setting, err error) error {
		if err != nil {
			return err
		}
		return c.PutAdminSetting(ctx, gateway, s)
	}
	if err := set(auth.IssuerSetting(i)); err != nil {
		return err
	}
	rules := []dsv.Rule{{Verbs: auth.AllVerbs.Names()}}
	if err := set(auth.RoleSetting(dsv.Role{PolicyItem: i.PolicyItem, Rules: rules})); err != nil {
		return err
	}
	err = set(auth.BindingSetting(dsv.Binding{
		PolicyItem: i.PolicyItem, Issuer: i.Name, Role: i.Name, Audiences: []string{cmp.Or(i.Audience, "dsv")},
		Claims: map[string][]string{"sub": {subject}}, TTLSeconds: int64(ttl.Seconds()),
	}))
	for node := 0; node < c.Nodes() && err == nil; node++ {
		err = Retry(ctx, time.Minute, func() error { return c.hasBinding(ctx, node, i.Name) })
	}
	return err
}

func (c *Cluster) hasBinding(ctx context.Context, node int, name string) error {
	one, err := c.Client(node)
	if err != nil {
		return err
	}
	defer one.Close()
	policy, err := one.Policy(ctx)
	if err == nil && !slices.ContainsFunc(policy.Bindings, func(b dsv.Binding) bool { return b.Name == name }) {
		return fmt.Errorf("%s lacks the binding %s", c.NodeID(node), name)
	}
	return err
}
