package clustercmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const twoTokens = `The command needs two tokens: one with the observe right, to find the nodes, and
an admin token, which signs the request and is never sent. A node that is not in
--addr must prove its identity before it gets the first token.`

// NewKeepers returns the command dsvctl keepers.
func NewKeepers(a *cmdutil.App) *cobra.Command {
	var list string
	var k dsv.KeeperSet
	cmd := a.Remote(&cobra.Command{
		Use: "reshare --threshold T --keepers LIST", Short: "Move the shares of every node's root key to other keepers", Args: cmdutil.Args(0, 0),
		Long: `Split the root key of every node again, for the keepers of LIST. Any T of them
can unseal a node. The nodes switch one at a time: each gives every new keeper
its share and verifies the shares first. A node that cannot reach every new
keeper keeps the old ones; run the command again then.

The nodes remember the new keepers, whatever their configuration files say.
Still, set keepers in each node's dsv.yaml afterwards, and in cluster.yaml and
nodes/*/dsv.yaml in the cluster directory. Stop the old keepers when dsvctl
status on another node lists only the new ones.

` + twoTokens,
		Example: "  dsvctl keepers reshare --threshold 2 \\\n      --keepers k1=keeper1.example.com,k2=keeper2.example.com,k3=new3.example.com",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		var err error
		if k.Keepers, err = setup.ParseKeepers(list); err != nil {
			return err
		}
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		return signing.AsAdmin(a, func(admin auth.Token) error { return reshareAll(a, cmd, c, s, k, admin) })
	})
	signing.AdminFlag(a, cmd)
	cmd.Flags().StringVar(&list, "keepers", "", "the complete new list of keepers: ID=HOST or ID=HOST:PORT, separated by commas")
	cmd.Flags().IntVar(&k.Threshold, "threshold", 0, "how many keepers are needed to unseal a node: at least 2, and more than half of them")
	_ = cmd.MarkFlagRequired("keepers")
	_ = cmd.MarkFlagRequired("threshold")
	return cmdutil.Group("keepers", "Change the keepers of the nodes' root keys", cmd)
}

// reshareAll changes the keepers of one member after the other, and goes on after one that
// fails.
func reshareAll(a *cmdutil.App, cmd *cobra.Command, given *client.Client, s dsv.Status, k dsv.KeeperSet, admin auth.Token) error {
	var done, left []dsv.NodeID
	var first error
	for _, m := range s.Members {
		c, _, err := lookup.MemberClient(cmd.Context(), a, given, m)
		if err == nil {
			err = c.ReshareKeepers(cmd.Context(), k, admin.SignCommand)
		}
		switch dsv.KindOf(err) {
		case dsv.KindInvalid, dsv.KindDenied, dsv.KindUnauthenticated:
			if len(done) == 0 {
				return err // The other nodes would refuse it too.
			}
		}
		if err == nil {
			done = append(done, m.Node)
			continue
		}
		left = append(left, m.Node)
		first = cmp.Or(first, err)
		a.Note("%s may still have its old keepers: %v", m.Node, err)
	}
	err := a.Print(map[string]any{"changed": done, "unchanged": left}, func(w io.Writer) {
		for _, id := range done {
			output.Row(w, string(id), fmt.Sprintf("%d keepers hold shares of its root key; any %d can unseal it", len(k.Keepers), k.Threshold))
		}
	})
	switch {
	case err != nil:
		return err
	case first != nil:
		a.Note("Do not stop any keeper yet: fix the problem and run the command again. If you decide not to use a new keeper, " +
			"restart it to erase its shares.")
		return first
	}
	if k.Threshold == len(k.Keepers) {
		a.Note("warning: there is no spare keeper now. Until you add one, dsvctl status says KEY-AT-RISK and no node may be stopped")
	}
	a.Note("Now put the same keepers into each node's configuration file and into cluster.yaml. Before you stop an old keeper, " +
		"see docs/operate/keepers.md.")
	return nil
}
