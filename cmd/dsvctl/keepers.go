package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/setup"
)

const twoTokens = "It takes two tokens: an ordinary one that may observe, to find the nodes, and an administrator's, which signs and is never sent."

func keepersCommand(a *app) *cobra.Command {
	var list string
	var k dsv.KeeperSet
	cmd := a.remote(&cobra.Command{
		Use: "reshare --threshold T --keepers LIST", Short: "Give the root key of every node to other keepers", Args: args(0, 0),
		Long: "Split the root key of every node anew for the keepers of LIST, of which any T can open a node. One after\n" +
			"the other the nodes give every new keeper its share, prove that the shares make the key, and change over.\n" +
			"They find the new keepers at the next start too, whatever their configuration files say. A node that cannot\n" +
			"reach every new keeper stays with the old ones; then run the command again.\n\n" + twoTokens,
		Example: "  dsvctl keepers reshare --threshold 2 --keepers k1=keeper1.example.com,k2=keeper2.example.com,k3=new3.example.com",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		var err error
		if k.Keepers, err = setup.ParseKeepers(list); err != nil {
			return err
		}
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		return a.asAdmin(func(admin auth.Token) error { return a.reshareAll(cmd, s, k, admin) })
	})
	a.adminFlag(cmd)
	cmd.Flags().StringVar(&list, "keepers", "", "all keepers from now on: ID=HOST or ID=HOST:PORT, separated by commas")
	cmd.Flags().IntVar(&k.Threshold, "threshold", 0, "keepers that are needed to open a node: at least 2 and more than half")
	_ = cmd.MarkFlagRequired("keepers")
	_ = cmd.MarkFlagRequired("threshold")
	return group("keepers", "Change the keepers of the nodes' root keys", cmd)
}

// reshareAll changes the keepers of one member after the other, and goes on after one that
// fails.
func (a *app) reshareAll(cmd *cobra.Command, s dsv.Status, k dsv.KeeperSet, admin auth.Token) error {
	var done, left []dsv.NodeID
	var first error
	for _, m := range s.Members {
		c, _, err := a.clientOf(cmd.Context(), m)
		if err == nil {
			err = c.ReshareKeepers(cmd.Context(), k, admin.SignCommand)
		}
		switch dsv.KindOf(err) {
		case dsv.KindInvalid, dsv.KindDenied, dsv.KindUnauthenticated:
			if len(done) == 0 {
				return err // the others would say the same
			}
		}
		if err == nil {
			done = append(done, m.Node)
			continue
		}
		left = append(left, m.Node)
		first = cmp.Or(first, err)
		a.note("%s may still have its old keepers: %v", m.Node, err)
	}
	err := a.print(map[string]any{"changed": done, "unchanged": left}, func(w io.Writer) {
		for _, id := range done {
			row(w, string(id), fmt.Sprintf("%d keepers hold its root key; any %d open it", len(k.Keepers), k.Threshold))
		}
	})
	switch {
	case err != nil:
		return err
	case first != nil:
		a.note("Stop no keeper yet: mend that and run the command again. New keepers may hold shares already: restart one that you will not use after all, so that it forgets them.")
		return first
	}
	if k.Threshold == len(k.Keepers) {
		a.note("warning: no keeper is spare now, so dsvctl status says KEY-AT-RISK, and no node may stop, until you add one")
	}
	a.note("Now set keepers in the configuration file of each node to the same, and in the directory of init: cluster.yaml and nodes/*/dsv.yaml.\n" +
		"Then see that dsvctl status on another node lists only the new keepers, and stop the keepers that are no longer in the list.")
	return nil
}
