package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

const (
	// startTimeout is how long a rebuild waits for a node that is starting.
	startTimeout = 20 * time.Second
	// followTimeout is how long a rebuild waits for the nodes to follow the new log.
	followTimeout = 2 * time.Minute
)

// requestReports gets a report from each node. If wait is set, it waits for nodes that are starting, or that have not
// noticed yet that the log has ended.
func (b *rebuild) requestReports(ctx context.Context, nodes []*reported, wait bool) {
	lists.Parallel(nodes, func(_ int, n *reported) {
		deadline := time.Now().Add(startTimeout)
		for {
			n.err = n.withinBudget(ctx, func(ctx context.Context) (err error) {
				n.Report, err = n.Client.Report(ctx)
				return err
			})
			mayChange := errors.Is(n.err, recovery.ErrStoreNotOpen) || n.err == nil && n.Follows
			timeLeft := !time.Now().After(deadline) && ctx.Err() == nil
			if !mayChange || !wait || !timeLeft {
				return
			}
			time.Sleep(time.Second)
		}
	})
	for _, n := range nodes {
		if n.err != nil {
			b.printf("%s  %v", n.ID, n.err)
			continue
		}
		if !n.Follows {
			b.printf("%s  has its state ready", n.ID)
		}
		if n.MissingKeepers > 0 {
			b.printf("%s  restarts for the new log only when enough keepers hold its root key: start the keepers (%d more)",
				n.ID, n.MissingKeepers)
		}
	}
}

// answered returns the nodes that have sent a well-formed report.
func (b *rebuild) answered(nodes []*reported) []*reported {
	return filter(nodes, func(n *reported) bool {
		if n.err != nil || len(n.Configs) == 0 {
			return false
		}
		return n.Follows || len(n.Starts) == b.partitions()+1
	})
}

// following returns the nodes that read the log, or may read it again.
func (b *rebuild) following(nodes []*reported) []*reported {
	return filter(b.answered(nodes), func(n *reported) bool { return n.Follows })
}

// newestGeneration returns the newest generation that a node claims to follow. It ignores claims that are implausibly
// far ahead of the signed CONFIG.
func (b *rebuild) newestGeneration(nodes []*reported, signed meta.Config) (newest int) {
	for _, n := range b.answered(nodes) {
		if n.Generation <= signed.Generation+recovery.MaxGenerationsAhead {
			newest = max(newest, n.Generation)
		}
	}
	return newest
}

// checkSameLog refuses if some nodes report a log that may never have been complete. A run that broke off leaves the
// signed CONFIG of its log where any node can read it. So such a CONFIG counts only if this directory has seen that log
// complete, or if k nodes, or all that answer, have it. Otherwise nothing says which side is right.
func (b *rebuild) checkSameLog(answered []*reported) error {
	_, known, err := b.dir.KnownConfigs()
	if err != nil || len(answered) == 0 {
		return err
	}
	generation := func(n *reported) int {
		_, conf, _ := meta.ReadChain(n.Configs, b.clusterID())
		return conf.Generation
	}
	nodes := slices.Clone(answered)
	slices.SortStableFunc(nodes, func(x, y *reported) int { return generation(y) - generation(x) })
	kth := nodes[min(b.quorum().K, len(nodes))-1]
	proven := max(known.Generation, generation(kth))
	ahead := filter(nodes, func(n *reported) bool { return generation(n) > proven })
	if len(ahead) == 0 {
		return nil
	}
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf(
		"%s reports a newer log than %s and this directory. Wait a minute and run this again; if it says the same, "+
			"see docs/runbooks/log-lost.md#if-the-command-refuses", ids(ahead), ids(without(nodes, ahead))))
}

// checkNodes warns of the answering nodes that could not follow a new log where this run makes it. If the old log is to
// be closed, it refuses instead, since writes wait until the nodes follow. generation is that of the new topics, and 0
// before they exist.
func (b *rebuild) checkNodes(ctx context.Context, nodes []*reported, generation int, closing bool) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	silent := filter(nodes, func(n *reported) bool { return n.err != nil })
	if len(silent) > 0 && generation == 0 && !setup.Exists(b.dir.Layout().RestoreNotes()) { // A restore has just written their files.
		b.printf("%s  cannot be checked: make sure yourself that log.brokers in %s is %s there. Writes wait until %d nodes follow the new log",
			ids(silent), setup.ConfigFile, strings.Join(b.dir.Topology.Log.Brokers, ","), b.quorum().W)
	}
	nodes = without(nodes, silent)
	lines := make([]string, len(nodes))
	lists.Parallel(nodes, func(i int, n *reported) {
		if err := b.checkNode(ctx, n, generation); err != nil {
			lines[i] = "\n  " + err.Error()
		}
	})
	faults := strings.Join(lines, "")
	if faults == "" {
		return nil
	}
	if !closing {
		b.printf("WARNING: not all nodes could follow the new log as they are now:%s", faults)
		return nil
	}
	if generation > 0 {
		faults += fmt.Sprintf("\nThe next run needs other topics, with a number above %d: "+
			"give the ACLs for all that begin with %q", generation, b.dir.Topology.TopicPrefix()+".")
	}
	return dsv.E(dsv.KindConflict, dsv.CodeNotReady, "the log was not closed, since not all nodes could follow the new one. "+
		"Fix this and run the command again; before you add --newest, see docs/runbooks/log-lost.md#if-the-command-refuses:"+
		faults)
}

// checkNode returns why a node could not follow a generation of the log on the brokers of the topology.
func (b *rebuild) checkNode(ctx context.Context, n *reported, generation int) error {
	brokers, topics := b.dir.Topology.Log.Brokers, b.dir.Topology.TopicPrefix()
	next, err := n.NextLog(ctx, generation)
	unlisted := setup.MissingSettings(next.Managed, b.dir.Topology.Log.Kafka.ManagedSettings)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", n.ID, err)
	case slices.ContainsFunc(next.Brokers, func(broker string) bool { return !slices.Contains(brokers, broker) }):
		return fmt.Errorf("%s: its %s names %q, and the new log is made at %s. Put those brokers into log.brokers there, "+
			"without restarting the node. If another copy of this directory has moved the log, use that copy instead",
			n.ID, setup.ConfigFile, strings.Join(next.Brokers, ","), strings.Join(brokers, ","))
	case next.Topics != topics:
		return fmt.Errorf("%s would look for topics that begin with %q, and the new ones begin with %q. "+
			"Write the same topic_prefix into %s and into its %s, without restarting the node",
			n.ID, next.Topics, topics, setup.TopologyFile, setup.ConfigFile)
	case len(unlisted) > 0:
		return fmt.Errorf("%s would refuse the settings of the new topics. Add %s to log.kafka.managed_settings in its %s, "+
			"without restarting the node", n.ID, strings.Join(unlisted, ", "), setup.ConfigFile)
	}
	return nil
}

// awaitNodes waits until all nodes that have answered follow a generation of the log. That ends a restore.
func (b *rebuild) awaitNodes(ctx context.Context, nodes []*reported, generation int) error {
	if b.restoring {
		protect.PrintFingerprint(b.dir)
	}
	b.printf("log   waiting up to %v for the nodes to follow it. A node with a full disk needs free space first", followTimeout)
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	for _, n := range filter(nodes, func(n *reported) bool { return n.err == nil }) {
		for !b.followsGeneration(n, generation) {
			if !sleep.For(ctx, time.Second) {
				return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf(
					"the new log is complete, but %s does not follow it yet. Look at its log and at "+
						"dsvctl status --addr https://%s, and see docs/runbooks/log-lost.md", n.ID, n.API))
			}
			if report, err := n.Client.Report(ctx); err == nil {
				n.Report = report
			}
		}
		b.printf("%s  follows the new log", n.ID)
	}
	if !b.restoring && !b.moving {
		b.printf("If Kafka still has the old log, delete it with dsvctl log prune --dir %s --with OPERATOR_KEY", setup.ShellWord(b.dir.Dir))
	}
	return os.RemoveAll(b.dir.Layout().RestoreNotes()) // No later run may be taken for a restore.
}

// followsGeneration reports whether a node has reached a generation. After a restore it must also have read that
// generation's CONFIG in the control topic, since the revocations of the old tokens come before that record.
func (b *rebuild) followsGeneration(n *reported, generation int) bool {
	if n.Generation < generation {
		return false
	}
	if !b.restoring {
		return true
	}
	_, conf, _ := meta.ReadChain(n.Configs, b.clusterID())
	return conf.Generation >= generation && n.Epoch >= conf.Epoch
}
