package main

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/setup"
)

func memberCommand(a *app) *cobra.Command {
	return group("member", "Change which nodes the cluster has",
		memberList(a),
		memberChange(a, &cobra.Command{
			Use:   "replace OLD NEW=HOST[:PORT] --dir DIR --with FILE",
			Short: "Give the place of a node to a new one",
			Long: "Make the files of a new node, which takes the place of another one. The old one goes on until the new one has all\n" +
				"its shards, so no secret has fewer on the way. Run it on the machine that has the directory of dsvctl init; FILE has a\n" +
				"key of the operator. It can be stopped and run again.",
			Example: "  dsvctl member replace n2 n6=10.0.0.6 --dir prod --with /media/safe/operator-1.key",
			Args:    args(2, 2),
		}, true),
		memberChange(a, &cobra.Command{
			Use:   "add NEW=HOST[:PORT] --dir DIR --with FILE",
			Short: "Add a node, which takes the place of the next one that is removed",
			Long: "Make the files of a new node and let it into the cluster. It serves requests like any other. Shards it gets when another\n" +
				"node is removed: then it takes that one's place, or a part of it.",
			Example: "  dsvctl member add n6=10.0.0.6 --dir prod --with /media/safe/operator-1.key",
			Args:    args(1, 1),
		}, false),
		memberChange(a, &cobra.Command{
			Use:   "remove OLD --dir DIR --with FILE",
			Short: "Remove a node, whose place others take",
			Long: "Remove a node. Members that were added take its place, and it goes on until they have all its shards. Where the cluster has no\n" +
				"more nodes than a secret has shards, add one first, or use dsvctl member replace.",
			Example: "  dsvctl member remove n2 --dir prod --with /media/safe/operator-1.key",
			Args:    args(1, 1),
		}, true))
}

// memberChange is a command that changes the members. Its arguments are who leaves, if one does, and who comes, if one does.
func memberChange(a *app, c *cobra.Command, leaves bool) *cobra.Command {
	var ch setup.MemberChange
	a.asOperator(c, func(ctx context.Context, r *setup.Runner, key ed25519.PrivateKey, list []string) error {
		if leaves {
			ch.Old, list = dsv.NodeID(list[0]), list[1:]
		}
		if len(list) > 0 {
			nodes, err := setup.ParseNodes(list[0])
			if err != nil || len(nodes) != 1 {
				return usage("the new node must be ID=HOST or ID=HOST:PORT, like n6=10.0.0.6")
			}
			ch.New = nodes[0]
		}
		return r.ChangeMembers(ctx, key, ch)
	})
	c.Flags().BoolVar(&ch.Dry, "dry-run", false, "only say what would move, and how many nodes could be lost on the way")
	if leaves {
		c.Flags().BoolVar(&ch.Gone, "gone", false, "OLD is off and never comes back: do not wait for its shards")
		c.Flags().BoolVar(&ch.Stolen, "stolen", false, "OLD was stolen: as --gone, and dsvctl status names the secrets that thieves can soon read")
	}
	return c
}

func memberList(a *app) *cobra.Command {
	return a.remote(&cobra.Command{
		Use: "list", Short: "List the members, and what each has", Args: args(0, 0),
		Long: "List the members with their addresses, the partitions whose shards each holds, and the shards that it still lacks.",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		return a.print(s.Members, func(w io.Writer) {
			row(w, "NODE", "STATE", "PARTITIONS", "TAKES OVER", "SHARDS", "HOLES", "ADDR")
			for _, m := range s.Members {
				row(w, string(m.Node), m.State, fmt.Sprint(m.Owns), fmt.Sprint(m.Inherits), count(m.Shards), count(m.Holes), m.Addr)
			}
			for _, warning := range s.Warnings {
				row(w, "WARNING "+warning)
			}
		})
	})
}
