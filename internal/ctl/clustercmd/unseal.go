package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/unseal"
	"github.com/dsvault/dsv/internal/keys/custodian"
)

type unsealOptions struct {
	key         unseal.KeySource
	check, wait bool
	interval    time.Duration
}

// NewUnseal returns the command dsvctl unseal.
func NewUnseal(a *cmdutil.App) *cobra.Command {
	o := unsealOptions{key: unseal.KeySource{Stdin: a.Stdin, Stderr: a.Stderr}}
	c := &cobra.Command{
		Use:   "unseal [FILE]",
		Short: "Unseal the nodes after a total outage, as one of the key custodians",
		Args:  cmdutil.Args(0, 1),
		Long: `Give every sealed node this custodian's share of its root key. FILE is the
custodian's private key. Enough custodians must run the command, in any order,
on any machine that reaches the nodes. It is safe to repeat. If the members have
changed since the key was made, it learns the current ones from the nodes.

With --wait it keeps running, and gives the share whenever a node stays sealed.
Read docs/operate/custodians.md#unseal-automatically first for the risks.

Exit codes: 0 success, even if more custodians are needed; 6 some nodes have a
problem; 7 all have.`,
		Example: `  dsvctl unseal alice.key --check
  dsvctl unseal alice.key
  dsvctl unseal --wait --key-command 'clevis decrypt < site-a.jwe'`,
		RunE: func(cmd *cobra.Command, list []string) error {
			if len(list) > 0 {
				o.key.File = list[0]
			}
			o.key.CredentialDir = a.Getenv("CREDENTIALS_DIRECTORY")
			switch {
			case o.wait && o.check:
				return cmdutil.Usage("--wait gives shares, and --check gives none: use one of them")
			case !o.wait && cmd.Flags().Changed("interval"):
				return cmdutil.Usage("--interval needs --wait")
			case o.interval < 100*time.Millisecond:
				return cmdutil.Usage("--interval must be at least 100ms")
			case o.wait:
				a.Waiting.Stop()
				service := unseal.Service{Key: o.key, Note: a.Note, Interval: o.interval}
				return service.Run(cmd.Context())
			}
			k, err := o.key.Fetch(cmd.Context())
			if err != nil {
				return err
			}
			return unsealNodes(cmd.Context(), a, k, o.check)
		},
	}
	fs := c.Flags()
	fs.StringVar(&o.key.Cluster, "cluster", "", "the file people/cluster.yaml from dsvctl init, if the key file names no cluster or is outdated")
	fs.StringVar(&o.key.Command, "key-command", "", "shell command that prints the key file, in place of FILE")
	fs.StringVar(&o.key.Credential, "key-credential", "", "name of the systemd credential that holds the key file, in place of FILE")
	fs.BoolVar(&o.check, "check", false, "only check that this key opens its share on every node; safe while the nodes run")
	fs.BoolVar(&o.wait, "wait", false, "run as a service: watch the nodes, and unseal those that stay sealed")
	fs.DurationVar(&o.interval, "interval", 5*time.Second, "time between two checks of --wait")
	return c
}

func unsealNodes(ctx context.Context, a *cmdutil.App, k *custodian.Key, check bool) error {
	survey := k.Survey(ctx)
	for _, note := range unseal.MemberNotes(survey) {
		a.Note("%s", note)
	}
	if !check {
		for _, node := range survey.Nodes {
			if node.Warning != "" {
				a.Note("warning: %s: %s", node.Node, node.Warning)
			}
			if node.Sealed && node.ShareValid {
				a.Note("giving %s's share of the root key of %s to %s", k.Name, node.Node, node.API)
			}
		}
		survey = k.SubmitShares(ctx, survey)
	}
	found := survey.Nodes
	result := struct {
		Cluster string `json:"cluster"`
		custodian.Survey
		Custodian string `json:"person"`
	}{k.Cluster.Name, survey, k.Name}
	if err := a.Print(result, func(w io.Writer) {
		output.Row(w, "NODE", "API", "STATE", "SHARE", "PROBLEM")
		for _, node := range found {
			output.Row(w, string(node.Node), node.API, unseal.State(node), shareState(node), cmp.Or(node.Problem, node.Warning, "-"))
		}
	}); err != nil {
		return err
	}
	switch lists.Count(found, func(node custodian.NodeStatus) bool { return !node.ShareValid || node.Problem != "" }) {
	case 0:
		if len(survey.Unconfirmed) == 0 {
			return nil
		}
	case len(found):
		return exit.Error(exit.Unavailable)
	}
	return exit.Error(exit.Degraded)
}

// shareState describes the state of this custodian's share at a node.
func shareState(node custodian.NodeStatus) string {
	switch {
	case !node.ShareValid && node.Submitted:
		return "sent"
	case !node.ShareValid:
		return "-"
	case node.Submitted:
		return "given"
	}
	return fmt.Sprintf("good, %d of %d custodians can unseal it", node.Threshold, node.Total)
}
