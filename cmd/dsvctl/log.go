package main

import (
	"context"
	"crypto/ed25519"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/setup"
)

func logCommand(a *app) *cobra.Command {
	how, brokers := setup.Rebuilding{}, []string{}
	c := a.asOperator(&cobra.Command{
		Use:   "rebuild --dir DIR --with FILE",
		Short: "Make the log anew from what the nodes have, after its topics were lost",
		Long: "After the topics in Kafka were deleted, emptied or cut short, make new ones and write into them what the nodes\n" +
			"have applied. The nodes then go on by themselves. It says which changes may be lost; if it names none, nothing is.\n" +
			"Run it on the machine that has the directory of dsvctl init; FILE has a key of the operator.",
		Example: "  dsvctl log rebuild --dir prod --with /media/safe/operator-1.key",
		Args:    args(0, 0),
	}, func(ctx context.Context, r *setup.Runner, key ed25519.PrivateKey, _ []string) error {
		return r.RebuildLog(ctx, key, how)
	})
	c.Flags().BoolVar(&how.Newest, "newest", false, "go on although some nodes do not answer, or have changes that nothing proves: what only these know is lost")
	c.Flags().StringSliceVar(&how.Trust, "trust", nil, "the nodes whose word counts where the nodes disagree and nothing proves who is right")
	c.Flags().BoolVar(&how.Close, "close", false, "close the log that the nodes read, and go on with a new one: writes wait for some seconds")
	c.Flags().StringSliceVar(&how.Keep, "keep-token", nil, "after dsvctl restore: ids of the old tokens that go on working; all others are revoked for good")
	upgrade := a.asOperator(&cobra.Command{
		Use:   "upgrade --dir DIR --with FILE",
		Short: "Let the nodes write records that only this version and later ones understand",
		Long: "While a cluster is upgraded node by node, the new version writes nothing that the old one does not understand. Run\n" +
			"this once all nodes run the new version, and none has to go back: older versions cannot follow the log from then on.\n" +
			"It refuses while a node does not understand the new records, or does not answer, and says which.",
		Example: "  dsvctl log upgrade --dir prod --with /media/safe/operator-1.key",
		Args:    args(0, 0),
	}, func(ctx context.Context, r *setup.Runner, key ed25519.PrivateKey, _ []string) error {
		return r.UpgradeLog(ctx, key)
	})
	move := a.asOperator(&cobra.Command{
		Use:   "move --brokers LIST --dir DIR --with FILE",
		Short: "Move the log to another Kafka while the cluster runs",
		Long: "Close the log with a last record, so that nothing can be lost, and go on with a new one on other brokers. The nodes\n" +
			"start again within five seconds: writes wait, and reads can fail for as long as a start takes. First write the brokers into\n" +
			"log.brokers of each node's dsv.yaml, and restart nothing. The command closes nothing until every node that\n" +
			"tells its state has them there, and can use them. It names the nodes that it could not check.",
		Example: "  dsvctl log move --brokers new1:9094,new2:9094,new3:9094 --dir prod --with /media/safe/operator-1.key",
		Args:    args(0, 0),
	}, func(ctx context.Context, r *setup.Runner, key ed25519.PrivateKey, _ []string) error {
		return r.MoveLog(ctx, key, brokers, how)
	})
	move.Flags().StringSliceVar(&brokers, "brokers", nil, "the new brokers: HOST:PORT, separated by commas")
	move.Flags().AddFlag(c.Flags().Lookup("newest")) // it may ask for these two, once the old log is closed
	move.Flags().AddFlag(c.Flags().Lookup("trust"))
	_ = move.MarkFlagRequired("brokers")
	return group("log", "Look after the ordered log", c, move, upgrade)
}
