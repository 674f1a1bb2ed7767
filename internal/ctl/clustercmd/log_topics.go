package clustercmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func logElectCommand(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "elect [--dir DIR]",
		Short: "Bring the log back after a power cut, while one broker stays off",
		Long: `After all brokers have crashed, Kafka may wait for one that does not come back.
This command compares what the two others have, and makes the one with all
acknowledged records the leader. It then waits until Kafka takes writes again,
for up to --timeout (2m by default).

It changes nothing where a partition has a leader, so it is safe to repeat. It
needs no key and no unsealed node, and as root on a broker's machine no --dir.
The brokers of dsv-kafka hold this election by themselves where it is provably
safe. See docs/runbooks/power-cut.md.

Exit codes: 0 success; 5 no broker can be proved to have all records; 7 too few
brokers run.`,
		Example: "  dsvctl log elect --dir prod\n  dsvctl log elect --newest",
		Args:    cmdutil.Args(0, 0),
	}
	newest := c.Flags().Bool("newest", false, "if no broker is known to have all records, elect the one that followed the most recent leader")
	withTimeout := func(elect func(context.Context) error) error {
		a.Waiting.Stop()
		ctx, cancel := context.WithTimeout(c.Context(), cmp.Or(a.Flags.Timeout, logadmin.ElectionTimeout))
		defer cancel()
		return elect(ctx)
	}
	dirCommand(a, c, func(r *setup.Directory, _ []string) error {
		return withTimeout(func(ctx context.Context) error { return logadmin.Elect(ctx, r, *newest) })
	})
	asOperator := c.RunE
	c.RunE = func(c *cobra.Command, list []string) error {
		if c.Flags().Changed("dir") {
			return asOperator(c, list)
		}
		if _, err := os.ReadDir(bundle.BrokerFolder); err != nil {
			return cmdutil.Usage("--dir is missing: name the directory that dsvctl init made, or run this as root on a broker's machine")
		}
		return withTimeout(func(ctx context.Context) error {
			return logadmin.ElectAsBroker(ctx, bundle.BrokerFolder, *newest, a.Steps())
		})
	}
	return cmdutil.ReportsSteps(a, c)
}

func logPruneCommand(a *cmdutil.App) *cobra.Command {
	var how logadmin.PruneOptions
	var deleting cmdutil.Question
	c := signedCommand(a, &cobra.Command{
		Use:   "prune --dir DIR --with FILE",
		Short: "Delete the topics of logs that no node follows any more",
		Long: `A rebuild leaves the old log in Kafka, and an interrupted one leaves unused
topics. This command asks each node which log it follows, and deletes the topics
of all other logs of the cluster. It refuses while a node does not answer.

Give --all only where a runbook says so. It also deletes the log in use, with
the records that no node has read yet, and writes stop until you rebuild it.`,
		Example: "  dsvctl log prune --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		how.Confirm = func(topics []string) error {
			return deleting.Ask(r.Dir, "this deletes the topics %s of the cluster of %s for good", strings.Join(topics, ", "), r.Dir)
		}
		return logadmin.Prune(ctx, r, key, how)
	})
	c.Flags().BoolVar(&how.Newest, "newest", false, "continue even if some nodes do not answer; they will have to follow the newest log")
	c.Flags().BoolVar(&how.All, "all", false, "also delete the log that the nodes follow, before dsvctl log rebuild")
	return deleting.Register(a, c)
}
