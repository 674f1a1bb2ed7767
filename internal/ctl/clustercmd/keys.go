package clustercmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// NewKeys returns the command dsvctl keys.
func NewKeys(a *cmdutil.App) *cobra.Command {
	cmd := a.Remote(&cobra.Command{
		Use: "rotate NODE", Short: "Give a node a new root key", Args: cmdutil.Args(1, 1),
		Long: `Restart a node with a new root key and an empty store. The node repairs its
shards from the other nodes, and then deletes the old store. The command waits
for that; if you interrupt it, the node continues. The exit code is 5 if the
node comes back with its old key.

The node refuses unless dsvctl nodes may-stop allows it, all keepers answer, and
its disk has room for both stores.

` + twoTokens,
		Example: "  for n in n1 n2 n3 n4 n5; do\n    dsvctl nodes may-stop $n --wait 10m && dsvctl keys rotate $n || break\n  done",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		m, err := lookup.MemberStatus(cmd.Context(), c, list[0])
		if err != nil {
			return err
		}
		c, before, err := lookup.MemberClient(cmd.Context(), a, c, m)
		if err != nil {
			return err
		}
		return rotateRootKey(cmd.Context(), a, c, before)
	})
	signing.AdminFlag(a, cmd)
	return cmdutil.Group("keys", "Change the root keys of nodes", cmd)
}

// rotateRootKey gives the one node of c a new root key, and waits until the node is in sync again.
func rotateRootKey(ctx context.Context, a *cmdutil.App, c *client.Client, before dsv.Status) error {
	node := string(before.Node)
	err := signing.AsAdmin(a, func(admin auth.Token) error { return c.RotateRootKey(ctx, admin.SignCommand) })
	if err != nil {
		return err
	}
	missingShards := output.NoteFunc(a.Note).Countdown("repaired")
	for lastState, began := "", time.Now(); ; {
		state := node + " starts again"
		switch s, err := c.Status(ctx); {
		case err != nil && time.Since(began) < 20*time.Second: // Errors are normal while a node starts.
		case err != nil:
			state = dsv.AsError(err).Detail
		case s.Store == before.Store || len(s.Members) == 0:
		case s.Members[0].RootKey == before.Members[0].RootKey:
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, node+" still has its old root key: it has lost its disk, or runs on "+
				"its old store again. Rotate it again when status says HEALTHY: see docs/operate/keys.md#rotate-the-root-keys")
		case s.Members[0].Whole:
			a.Note("After the next backup of %s, delete its earlier backups, because the old key still opens them.", node)
			return a.Print(map[string]any{"node": node, "shards": s.Members[0].Shards}, func(w io.Writer) {
				output.Row(w, fmt.Sprintf("%s has a new root key, and all its %d shards", node, s.Members[0].Shards))
			})
		case a.DrawsBars():
			state = node + " repairs its shards (dsvctl status says more)"
			missingShards(int(s.Members[0].Holes))
		default:
			state = fmt.Sprintf("%s lacks %d shards", node, s.Members[0].Holes)
		}
		if state != lastState {
			lastState = state
			a.Note("waiting: %s", state)
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
