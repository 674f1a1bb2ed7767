package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/placement"
)

func nodesMayStop(a *app) *cobra.Command {
	var wait time.Duration
	cmd := a.remote(&cobra.Command{
		Use: "may-stop ID", Short: "Tell whether a node can be stopped or replaced now", Args: args(1, 1),
		Long: `Tell whether a node can be stopped, or its machine or disk replaced. Yes means
that every secret can be read and written without it: enough other nodes answer
and have all their shards. The answer is also no while writes need a Kafka
broker on its machine because another broker is out of sync.

After a yes, standard error says what the loss of a zone or a shared database
would cost meanwhile. That never changes the answer.

Exit codes: 0 yes; 6 no, and the output says why.`,
		Example: "  dsvctl nodes may-stop n2 --wait 10m && ssh n2 systemctl restart dsvnode",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		for end := time.Now().Add(wait); ; {
			m, err := memberStatus(cmd.Context(), c, list[0])
			if err == nil && len(m.MustRun) == 0 { // nodes ask their keepers once a second, and one may have restarted since
				time.Sleep(time.Second)
				m, err = memberStatus(cmd.Context(), c, list[0])
			}
			if again := len(m.MustRun) > 0 || dsv.KindOf(err) == dsv.KindUnavailable; !again || time.Now().After(end) {
				return a.tell(m, err)
			}
			if !sleep.For(cmd.Context(), time.Second) {
				return cmd.Context().Err()
			}
		}
	})
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for a yes")
	return cmd
}

// memberStatus asks how a node is.
func memberStatus(ctx context.Context, c *client.Client, node string) (dsv.MemberStatus, error) {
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

// clientOf returns a client of one member alone, and the status that this member gives. If the user has not named its
// address, the member must first prove its key in the CONFIG that the nodes of given have.
func (a *app) clientOf(ctx context.Context, given *client.Client, m dsv.MemberStatus) (*client.Client, dsv.Status, error) {
	if !a.set.Addr.Covers(addrs{m.Addr}) {
		scope, err := given.SettingScope(ctx)
		if err == nil {
			err = membership.ProveMember(ctx, scope, m.Node, m.Addr)
		}
		if err != nil {
			return nil, dsv.Status{}, err
		}
	}
	alone := *a
	alone.set.Addr, alone.set.node = []string{m.Addr}, m.Node
	c, err := alone.client()
	if err != nil {
		return nil, dsv.Status{}, err
	}
	s, err := c.Status(ctx)
	if err == nil && s.Node != m.Node {
		err = dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s answers at %s, the address of %s: this command must reach the node itself", s.Node, m.Addr, m.Node))
	}
	return c, s, err
}

func (a *app) tell(m dsv.MemberStatus, err error) error {
	if err != nil {
		return err
	}
	why := m.MustRun
	answer, exit := "yes", error(nil)
	if len(why) > 0 {
		answer, exit = "no: "+strings.Join(why, "; "), exitError(exitDegraded)
	}
	fields := map[string]any{"node": m.Node, "may_stop": len(why) == 0, "must_run": why}
	if len(m.DomainsIfStopped) > 0 {
		fields["domains_if_stopped"] = m.DomainsIfStopped
	}
	err = a.print(fields, func(w io.Writer) { output.Row(w, answer) })
	if len(why) == 0 && a.printsTables() {
		for _, d := range m.DomainsIfStopped {
			a.note("while %s is stopped, %s", m.Node, placement.Describe(d))
		}
	}
	return cmp.Or(err, exit)
}

func nodesNewKey(a *app) *cobra.Command {
	var q question
	cmd := a.asOperator(&cobra.Command{
		Use:   "new-key ID --dir DIR --with FILE",
		Short: "Replace the member key of a compromised node",
		Long: `Create a new member key for a node, and sign it with the operator key that
--with names. The cluster then refuses the old key and the node's old store. The
node stops until you copy the new key to it, so do this for one node at a time.`,
		Example: "  dsvctl nodes new-key n2 --dir prod --with /media/safe/operator-1.key",
		Args:    args(1, 1),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, list []string) error {
		if list[0] == "" { // that would replace a key of the operator
			return dsv.Invalid("ID", "is empty")
		}
		if err := q.ask(list[0], "the cluster of %s will refuse the present key and store of %s for good", r.Dir, list[0]); err != nil {
			return err
		}
		node := dsv.NodeID(list[0])
		if err := rekey.Replace(ctx, r, key, node); err != nil {
			return err
		}
		return a.awaitInForce(ctx, r, key, node)
	})
	return q.register(a, cmd)
}
