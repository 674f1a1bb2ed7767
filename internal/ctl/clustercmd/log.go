package clustercmd

import (
	"context"
	"crypto/ed25519"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// NewLog returns the command dsvctl log.
func NewLog(a *cmdutil.App) *cobra.Command {
	how, brokers := rebuild.Options{}, []string{}
	var rebuilding, upgrading, moving cmdutil.Question
	c := signedCommand(a, &cobra.Command{
		Use:   "rebuild --dir DIR --with FILE",
		Short: "Rebuild the log from the nodes' state, after its topics were lost",
		Long: `After the Kafka topics were deleted, emptied or truncated, create new topics and
write into them what the nodes have applied. The nodes then resume by
themselves. The command lists the changes that may be lost; if it lists none,
nothing is lost. With --close, it also corrects the log's time if a broker's
clock was ahead.

Run it where the cluster directory is. --with names an operator key. See
docs/runbooks/log-lost.md.`,
		Example: "  dsvctl log rebuild --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		if how.Lists() {
			return rebuild.Run(ctx, r, key, how)
		}
		if err := rebuilding.Ask(r.Dir, "replacing the log of the cluster of %s cannot be undone", r.Dir); err != nil {
			return err
		}
		return rebuild.Run(ctx, r, key, how)
	})
	c.Flags().BoolVar(&how.Newest, "newest", false, "continue even if some nodes do not answer or have changes that cannot be verified; "+
		"changes that only they have are lost")
	c.Flags().StringSliceVar(&how.Trust, "trust", nil, "nodes to trust if the nodes disagree and signatures do not show which is right")
	c.Flags().BoolVar(&how.Close, "close", false, "close the current log and continue with a new one; writes wait for some seconds")
	c.Flags().StringSliceVar(&how.Keep, "keep-token", nil, "after dsvctl restore: ids of the old tokens that stay valid, or none, or list to see them; all others are revoked permanently")
	var kafkaToo bool
	upgrade := signedCommand(a, &cobra.Command{
		Use:   "upgrade --dir DIR --with FILE",
		Short: "Raise the format level, after all nodes run the new release",
		Long: `During a rolling upgrade, the new version writes only records that the old one
understands. Run this command once all nodes run the new version. You cannot
downgrade afterwards: older versions can no longer read the log.

The command refuses while a node is too old or does not answer, and names that
node. Before level 9, it also lists the secrets and bindings that this level
refuses, and stops unless you give --yes. For that it uses the directory's
first token, or else yours, which needs the rights observe and list on all
namespaces.

With --kafka, it also enables the formats of the brokers' version of Kafka. You
then cannot go back to an older package dsv-kafka either.`,
		Example: "  dsvctl log upgrade --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		confirm := func(level format.Level) error {
			if !level.Has(format.SafeReads) {
				if err := checkRefusals(ctx, a, r, upgrading.IsWaived()); err != nil {
					return err
				}
			}
			return upgrading.Ask(r.Dir, "after this, the cluster of %s cannot go back to an older release", r.Dir)
		}
		if err := logadmin.Upgrade(ctx, r, key, confirm); err != nil || !kafkaToo {
			return err
		}
		return r.OwnKafka(a.Steps()).Upgrade(ctx)
	})
	upgrade.Flags().BoolVar(&kafkaToo, "kafka", false, "also raise the metadata.version of brokers that DSV has installed")
	move := signedCommand(a, &cobra.Command{
		Use:   "move --brokers LIST --dir DIR --with FILE",
		Short: "Move the log to another Kafka while the cluster runs",
		Long: `Close the log with a final record, so that nothing is lost, and continue with a
new log on other brokers. The nodes restart within five seconds. Writes wait
meanwhile, and reads can fail for as long as a start takes.

First write the new brokers into log.brokers of each node's dsv.yaml, and
restart nothing. The command closes the log only when every node that answers
has the new brokers in its file and can use them. It names the nodes that it
could not check.`,
		Example: "  dsvctl log move --brokers new1:9094,new2:9094,new3:9094 \\\n      --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		if err := moving.Ask(r.Dir, "this closes the current log of the cluster of %s for good", r.Dir); err != nil {
			return err
		}
		return rebuild.Move(ctx, r, key, brokers, how)
	})
	move.Flags().StringSliceVar(&brokers, "brokers", nil, "the new brokers: HOST:PORT, separated by commas")
	move.Flags().AddFlag(c.Flags().Lookup("newest")) // it may ask for these two, once the old log is closed
	move.Flags().AddFlag(c.Flags().Lookup("trust"))
	_ = move.MarkFlagRequired("brokers")
	return cmdutil.Group("log", "Repair, move or upgrade the log in Kafka",
		rebuilding.Register(a, c), logElectCommand(a), logPruneCommand(a), moving.Register(a, move), upgrading.Register(a, upgrade))
}
