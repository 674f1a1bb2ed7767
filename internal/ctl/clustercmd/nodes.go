package clustercmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// NewNodes returns the command dsvctl nodes.
func NewNodes(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("nodes", "Check whether a node may stop, or replace its member key", nodesMayStop(a), nodesNewKey(a))
}

func nodesMayStop(a *cmdutil.App) *cobra.Command {
	var wait time.Duration
	cmd := a.Remote(&cobra.Command{
		Use: "may-stop ID", Short: "Tell whether a node can be stopped or replaced now", Args: cmdutil.Args(1, 1),
		Long: `Tell whether a node can be stopped, or its machine or disk replaced. Yes means
that every secret can be read and written without it: enough other nodes answer
and have all their shards. The answer is also no while writes need a Kafka
broker on its machine because another broker is out of sync or out of reach,
or while some node needs a keeper there.

After a yes, standard error says what would happen if a zone or a shared database
were lost while the node is stopped. This does not change the answer.

Exit codes: 0 yes; 6 no, and the output says why.`,
		Example: "  dsvctl nodes may-stop n2 --wait 10m && ssh n2 systemctl restart dsvnode",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		for deadline := time.Now().Add(wait); ; {
			m, err := lookup.MemberStatus(cmd.Context(), c, list[0])
			if err == nil && len(m.MustRun) == 0 { // nodes ask their keepers once a second, and one may have restarted since
				time.Sleep(time.Second)
				m, err = lookup.MemberStatus(cmd.Context(), c, list[0])
			}
			if again := len(m.MustRun) > 0 || dsv.KindOf(err) == dsv.KindUnavailable; !again || time.Now().After(deadline) {
				return printMayStop(a, m, err)
			}
			if !sleep.For(cmd.Context(), time.Second) {
				return cmd.Context().Err()
			}
		}
	})
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for a yes")
	return cmd
}

func printMayStop(a *cmdutil.App, m dsv.MemberStatus, err error) error {
	if err != nil {
		return err
	}
	why := m.MustRun
	answer, exitErr := "yes", error(nil)
	if len(why) > 0 {
		answer, exitErr = "no: "+strings.Join(why, "; "), exit.Error(exit.Degraded)
	}
	fields := map[string]any{"node": m.Node, "may_stop": len(why) == 0, "must_run": why}
	if len(m.DomainsIfStopped) > 0 {
		fields["domains_if_stopped"] = m.DomainsIfStopped
	}
	err = a.Print(fields, func(w io.Writer) { output.Row(w, answer) })
	if len(why) == 0 && a.PrintsTables() {
		for _, d := range m.DomainsIfStopped {
			a.Note("while %s is stopped, %s", m.Node, placement.Describe(d))
		}
	}
	return cmp.Or(err, exitErr)
}

func nodesNewKey(a *cmdutil.App) *cobra.Command {
	var q cmdutil.Question
	cmd := signedCommand(a, &cobra.Command{
		Use:   "new-key ID --dir DIR --with FILE",
		Short: "Replace the member key of a compromised node",
		Long: `Create a new member key for a node, and sign it with the operator key that
--with names. The cluster then refuses the old key and the node's old store. The
node stops until you copy the new key to it, so do this for one node at a time.`,
		Example: "  dsvctl nodes new-key n2 --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(1, 1),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, list []string) error {
		if list[0] == "" { // An empty id would replace an operator key.
			return dsv.Invalid("ID", "is empty")
		}
		if err := q.Ask(list[0], "the cluster of %s will permanently refuse the current key and store of %s", r.Dir, list[0]); err != nil {
			return err
		}
		node := dsv.NodeID(list[0])
		if err := rekey.Replace(ctx, r, key, node); err != nil {
			return err
		}
		return awaitActive(ctx, a, r, key, node)
	})
	return q.Register(a, cmd)
}
