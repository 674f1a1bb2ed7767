package lookup

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/operator/membership"
)

// MemberStatus returns the entry of one member in the cluster's status.
func MemberStatus(ctx context.Context, c *client.Client, node string) (dsv.MemberStatus, error) {
	s, err := c.Status(ctx)
	if err != nil {
		return dsv.MemberStatus{}, err
	}
	i := slices.IndexFunc(s.Members, func(m dsv.MemberStatus) bool { return string(m.Node) == node })
	if i < 0 {
		return dsv.MemberStatus{}, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, fmt.Sprintf("the cluster has no node %q: dsvctl status lists them", node))
	}
	return s.Members[i], nil
}

// MemberClient returns a client of one member alone, and the status that this member gives. If the user has not named its
// address, the member must first prove its key in the CONFIG that the nodes of given have.
func MemberClient(ctx context.Context, a *cmdutil.App, given *client.Client, m dsv.MemberStatus) (*client.Client, dsv.Status, error) {
	if !a.Settings.Addr.Covers(contexts.Addrs{m.Addr}) {
		scope, err := given.SettingScope(ctx)
		if err == nil {
			err = membership.ProveMember(ctx, scope, m.Node, m.Addr)
		}
		if err != nil {
			return nil, dsv.Status{}, err
		}
	}
	alone := *a
	alone.Settings.Addr, alone.Settings.Node = []string{m.Addr}, m.Node
	c, err := alone.Client()
	if err != nil {
		return nil, dsv.Status{}, err
	}
	s, err := c.Status(ctx)
	if err == nil && s.Node != m.Node {
		err = dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s answered at %s, which is the address of %s: "+
			"this command must reach the node itself", s.Node, m.Addr, m.Node))
	}
	return c, s, err
}
