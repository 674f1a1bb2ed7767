package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/setup"
)

func unsealCommand(a *app) *cobra.Command {
	var cluster string
	var check bool
	c := &cobra.Command{
		Use: "unseal FILE", Short: "Unseal the nodes after a total outage, as one of the key custodians", Args: args(1, 1),
		Long: `Give every sealed node this custodian's share of its root key. FILE is the
custodian's private key. Enough custodians must run the command, in any order,
on any machine that reaches the nodes. It is safe to repeat.

Exit codes: 0 success, even if more custodians are needed; 6 some nodes have a
problem; 7 all have.`,
		Example: "  dsvctl unseal alice.key --check\n  dsvctl unseal alice.key",
		RunE: func(cmd *cobra.Command, list []string) error {
			k, err := a.personKey(list[0], cluster)
			if err != nil {
				return err
			}
			return a.unseal(cmd.Context(), k, check)
		},
	}
	c.Flags().StringVar(&cluster, "cluster", "", "file people/cluster.yaml of dsvctl init, if the key's file has no cluster or an old one")
	c.Flags().BoolVar(&check, "check", false, "only check that this key opens its share on every node; safe while the nodes run")
	return c
}

func (a *app) personKey(file, cluster string) (*people.Key, error) {
	k, err := people.ReadKey(file)
	if err != nil {
		return nil, usage(err.Error())
	}
	if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o077 != 0 {
		a.note("warning: %s may be read by others than its owner: chmod 600", file)
	}
	if cluster != "" {
		if k.Cluster, err = people.ReadCluster(cluster); err != nil {
			return nil, usage(err.Error())
		}
	}
	if k.Cluster == nil || len(k.Cluster.Nodes) == 0 {
		return nil, usage(file + " names no cluster: give --cluster with the file people/cluster.yaml that dsvctl init made")
	}
	return k, nil
}

func (a *app) unseal(ctx context.Context, k *people.Key, check bool) error {
	found := k.Look(ctx, false)
	if !check {
		for _, l := range found {
			if l.Warning != "" {
				a.note("warning: %s: %s", l.Node, l.Warning)
			}
			if l.Sealed && l.Good {
				a.note("giving %s's share of the root key of %s to %s", k.Name, l.Node, l.API)
			}
		}
		found = k.Look(ctx, true)
	}
	if err := a.print(map[string]any{"person": k.Name, "cluster": k.Cluster.Name, "nodes": found}, func(w io.Writer) {
		row(w, "NODE", "API", "STATE", "SHARE", "PROBLEM")
		for _, l := range found {
			row(w, string(l.Node), l.API, lookState(l), shareState(l), cmp.Or(l.Problem, l.Warning, "-"))
		}
	}); err != nil {
		return err
	}
	switch lists.Count(found, func(l people.Look) bool { return !l.Good || l.Problem != "" }) {
	case 0:
		return nil
	case len(found):
		return exitError(exitUnavailable)
	}
	return exitError(exitDegraded)
}

// lookState is what a node waits for.
func lookState(l people.Look) string {
	switch {
	case !l.Reached:
		return "?"
	case !l.Sealed:
		return "has its root key"
	case !l.Good:
		return "sealed"
	case l.Missing == 1:
		return "sealed, needs 1 more person"
	}
	return fmt.Sprintf("sealed, needs %d more people", l.Missing)
}

// shareState is how this person's share is there.
func shareState(l people.Look) string {
	switch {
	case !l.Good && l.Given:
		return "sent"
	case !l.Good:
		return "-"
	case l.Given:
		return "given"
	}
	return fmt.Sprintf("good, %d of %d open it", l.Need, l.Of)
}

func peopleSet(a *app) *cobra.Command {
	return a.local(&cobra.Command{
		Use: "set --dir DIR N/NAME,…", Short: "Change the key custodians", Args: args(1, 1),
		Long: `Change who can unseal the nodes after a total outage, in the directory of dsvctl
init. Any N of the custodians are needed. An existing NAME keeps its key, and a
new one gets a key. FILE.pub in place of a name is a public key from dsvctl
people key. N/M means M custodians named person-1, person-2 and so on.`,
		Example: "  dsvctl people set --dir prod 2/alice,bob,carol.pub",
	}, func(r *setup.Runner, list []string) error { return r.SetPeople(list[0]) })
}

func peopleKey(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "key NAME", Short: "Create your custodian key: NAME.key, and NAME.pub for init or people set", Args: args(1, 1),
		RunE: func(_ *cobra.Command, list []string) error {
			if err := people.MakeFiles(list[0]); err != nil {
				return usage(err.Error())
			}
			a.note("made %s.key, which is yours alone, and %s.pub for whoever runs dsvctl init or dsvctl people set", list[0], list[0])
			return nil
		},
	}
}
