package clustercmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// NewMember returns the command dsvctl member.
func NewMember(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("member", "Add, remove or replace the nodes of the cluster",
		memberList(a),
		memberChange(a, &cobra.Command{
			Use:   "replace OLD NEW=HOST[:PORT] --dir DIR --with FILE",
			Short: "Replace a node with a new one",
			Long: `Create the files of a new node that replaces OLD. OLD keeps serving until the
new node has all its shards, so no secret loses redundancy. An interrupted run
can be repeated.

Run it where the cluster directory is. --with names an operator key.`,
			Example: "  dsvctl member replace n2 n6=10.0.0.6 --dir prod --with /media/safe/operator-1.key",
			Args:    cmdutil.Args(2, 2),
		}, true, true),
		memberChange(a, &cobra.Command{
			Use:   "add NEW=HOST[:PORT] --dir DIR --with FILE",
			Short: "Add a node, which takes over from the next node that is removed",
			Long: `Create the files of a new node and admit it to the cluster. It serves requests
at once. It gets shards only when another node is removed, and then takes over
some or all of that node's partitions.`,
			Example: "  dsvctl member add n6=10.0.0.6 --dir prod --with /media/safe/operator-1.key",
			Args:    cmdutil.Args(1, 1),
		}, false, true),
		memberChange(a, &cobra.Command{
			Use:   "remove OLD --dir DIR --with FILE",
			Short: "Remove a node, and hand its shards to added nodes",
			Long: `Remove a node. Nodes from dsvctl member add take over its partitions, and it
keeps serving until they have all its shards. If the cluster has only n nodes,
add one first, or use dsvctl member replace.`,
			Example: "  dsvctl member remove n2 --dir prod --with /media/safe/operator-1.key",
			Args:    cmdutil.Args(1, 1),
		}, true, false))
}

// memberChange completes a command that changes the members. Its arguments are the node that leaves and the node that
// joins, as far as there are such.
func memberChange(a *cmdutil.App, c *cobra.Command, leaves, joins bool) *cobra.Command {
	var ch membership.Change
	var backups string
	var q cmdutil.Question
	signedCommand(a, c, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, list []string) error {
		if leaves {
			ch.Old, list = dsv.NodeID(list[0]), list[1:]
		}
		if len(list) > 0 {
			nodes, err := setup.ParseNodes(list[0])
			if err != nil || len(nodes) != 1 {
				return cmdutil.Usage("the new node must be ID=HOST or ID=HOST:PORT, like n6=10.0.0.6")
			}
			ch.New = nodes[0]
			ch.New.Backups = backups
		}
		if leaves {
			if err := q.Ask(string(ch.Old), "%s will leave the cluster of %s for good", ch.Old, r.Dir); err != nil {
				return err
			}
		}
		if a.DrawsBars() && terminal.Is(a.Steps()) { // A script gets the counts among the steps.
			ch.Progress = output.NoteFunc(a.Note).Countdown("handed over")
		}
		if err := membership.Apply(ctx, r, key, ch); err != nil || !leaves || ch.Dry {
			return err
		}
		return awaitActive(ctx, a, r, key, "")
	})
	c.Flags().BoolVar(&ch.Dry, "dry-run", false, "only show what would move, and how many nodes may fail meanwhile")
	if joins {
		c.Flags().StringVar(&ch.Zone, "zone", "", "zone of NEW, if the cluster names zones")
		c.Flags().StringVar(&backups, "backups", "", "where the backups of NEW go: a directory on its machine, or s3://BUCKET/PREFIX")
	}
	if leaves {
		q.Register(a, c)
		c.Flags().BoolVar(&ch.Gone, "gone", false, "OLD is permanently down: do not wait for its shards")
		c.Flags().BoolVar(&ch.Compromised, "stolen", false, "OLD is compromised: like --gone, and dsvctl status then reports the secrets at risk")
	}
	return c
}

func memberList(a *cmdutil.App) *cobra.Command {
	return a.Remote(&cobra.Command{
		Use: "list", Short: "List the nodes and their shards", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl member list",
		Long: `List the nodes with their addresses, partitions and shards. MISSING counts the
shards that a node is missing.`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		return a.Print(s.Members, func(w io.Writer) {
			output.Row(w, "NODE", "STATE", "PARTITIONS", "TAKES OVER", "SHARDS", "MISSING", "ADDR")
			for _, m := range s.Members {
				output.Row(w, string(m.Node), m.State, fmt.Sprint(m.Owns), fmt.Sprint(m.Inherits), output.FormatCount(m.Shards), output.FormatCount(m.Holes), m.Addr)
			}
			lookup.DomainLines(w, s.Domains)
			for _, warning := range s.Warnings {
				output.Row(w, "WARNING "+warning)
			}
		})
	})
}
