package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/unseal"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/people"
)

type unsealOptions struct {
	key         unseal.KeySource
	check, wait bool
	interval    time.Duration
}

func unsealCommand(a *app) *cobra.Command {
	o := unsealOptions{key: unseal.KeySource{Stdin: a.stdin, Stderr: a.stderr}}
	c := &cobra.Command{
		Use:   "unseal [FILE]",
		Short: "Unseal the nodes after a total outage, as one of the key custodians",
		Args:  args(0, 1),
		Long: `Give every sealed node this custodian's share of its root key. FILE is the
custodian's private key. Enough custodians must run the command, in any order,
on any machine that reaches the nodes. It is safe to repeat. If the members have
changed since the key was made, it learns the present ones from the nodes.

With --wait it keeps running, and gives the share whenever a node stays sealed.
Read docs/operate/custodians.md#unseal-automatically first: it says what you give up.

Exit codes: 0 success, even if more custodians are needed; 6 some nodes have a
problem; 7 all have.`,
		Example: `  dsvctl unseal alice.key --check
  dsvctl unseal alice.key
  dsvctl unseal --wait --key-command 'clevis decrypt < site-a.jwe'`,
		RunE: func(cmd *cobra.Command, list []string) error {
			if len(list) > 0 {
				o.key.File = list[0]
			}
			o.key.CredentialDir = a.getenv("CREDENTIALS_DIRECTORY")
			switch {
			case o.wait && o.check:
				return usage("--wait gives shares, and --check gives none: use one of them")
			case !o.wait && cmd.Flags().Changed("interval"):
				return usage("--interval needs --wait")
			case o.interval < 100*time.Millisecond:
				return usage("--interval must be at least 100ms")
			case o.wait:
				a.waiting.End()
				service := unseal.Service{Key: o.key, Note: a.note, Interval: o.interval}
				return service.Run(cmd.Context())
			}
			k, err := o.key.Fetch(cmd.Context())
			if err != nil {
				return err
			}
			return a.unseal(cmd.Context(), k, o.check)
		},
	}
	fs := c.Flags()
	fs.StringVar(&o.key.Cluster, "cluster", "", "file people/cluster.yaml of dsvctl init, if the key's file has no cluster or an old one")
	fs.StringVar(&o.key.Command, "key-command", "", "shell command that prints the key's file, in place of FILE")
	fs.StringVar(&o.key.Credential, "key-credential", "", "name of the systemd credential that is the key's file, in place of FILE")
	fs.BoolVar(&o.check, "check", false, "only check that this key opens its share on every node; safe while the nodes run")
	fs.BoolVar(&o.wait, "wait", false, "run as a service: watch the nodes, and unseal those that stay sealed")
	fs.DurationVar(&o.interval, "interval", 5*time.Second, "time between two checks of --wait")
	return c
}

func (a *app) unseal(ctx context.Context, k *people.Key, check bool) error {
	survey := k.Survey(ctx)
	for _, note := range unseal.MemberNotes(survey) {
		a.note("%s", note)
	}
	if !check {
		for _, l := range survey.Nodes {
			if l.Warning != "" {
				a.note("warning: %s: %s", l.Node, l.Warning)
			}
			if l.Sealed && l.Good {
				a.note("giving %s's share of the root key of %s to %s", k.Name, l.Node, l.API)
			}
		}
		survey = k.Give(ctx, survey)
	}
	found := survey.Nodes
	result := struct {
		Cluster string `json:"cluster"`
		people.Survey
		Person string `json:"person"`
	}{k.Cluster.Name, survey, k.Name}
	if err := a.print(result, func(w io.Writer) {
		output.Row(w, "NODE", "API", "STATE", "SHARE", "PROBLEM")
		for _, l := range found {
			output.Row(w, string(l.Node), l.API, unseal.State(l), shareState(l), cmp.Or(l.Problem, l.Warning, "-"))
		}
	}); err != nil {
		return err
	}
	switch lists.Count(found, func(l people.Look) bool { return !l.Good || l.Problem != "" }) {
	case 0:
		if len(survey.Unconfirmed) == 0 {
			return nil
		}
	case len(found):
		return exitError(exitUnavailable)
	}
	return exitError(exitDegraded)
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
	cmd := a.local(&cobra.Command{
		Use: "set --dir DIR N/NAME,…", Short: "Change the key custodians", Args: args(1, 1),
		Long: `Change who can unseal the nodes after a total outage, in the cluster directory.
Any N of the custodians are needed. An existing NAME keeps its key, and a new
one gets a key. FILE.pub in place of a name is a public key from dsvctl people
key. N/M means M custodians named person-1, person-2 and so on.`,
		Example: "  dsvctl people set --dir prod 2/alice,bob,carol.pub",
	}, func(r *setup.Directory, list []string) error { return r.SetPeople(list[0]) })
	return reportsSteps(a, cmd)
}

func peopleKey(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "key NAME", Short: "Create your custodian key: NAME.key, and NAME.pub for init or people set", Args: args(1, 1),
		Example: "  dsvctl people key alice",
		RunE: func(_ *cobra.Command, list []string) error {
			if err := people.MakeFiles(list[0]); err != nil {
				return usage(err.Error())
			}
			a.note("made %s.key, which is yours alone, and %s.pub for whoever runs dsvctl init or dsvctl people set", list[0], list[0])
			return a.printOr(map[string]string{"key_file": list[0] + ".key", "public_file": list[0] + ".pub"}, "")
		},
	}
}
