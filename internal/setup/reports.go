package setup

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/sleep"
)

// openTime is how long RebuildLog waits for a node that starts.
const openTime = 20 * time.Second

// followTime is how long RebuildLog waits for the nodes to follow the new log.
const followTime = 2 * time.Minute

// reported is a node and what it has said.
type reported struct {
	recovery.Node
	recovery.Report
	err    error
	source interface { // of its rows: the node itself, or a copy that this tool has made
		Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.State) error) error
	}
	spent time.Duration // of readTime
}

// outvoted reports whether k others have contradicted the node's state of a partition, or it tells of none.
func (n *reported) outvoted(p int) bool { return n.Places[p].Next <= 0 || n.Outvoted[p].Next > 0 }

// readTime is how long one node has in all to send what is compared. Writes may wait meanwhile.
const readTime = 5 * time.Minute

// timed runs a transfer from the node in the time that it has left. So a node that stalls costs the others none.
// It tries three times, since changes are given up if they cannot be read: one broken connection must not decide that.
func (n *reported) timed(ctx context.Context, transfer func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, readTime-n.spent)
	defer cancel()
	began := time.Now()
	err := transfer(ctx)
	for tries := 1; err != nil && !errors.Is(err, recovery.ErrNew) && !errors.Is(err, recovery.ErrKey) && tries < 3 && sleep.For(ctx, time.Second); tries++ {
		err = transfer(ctx)
	}
	n.spent += time.Since(began)
	return err
}

// nodes returns all nodes of the topology, for questions that key signs.
func (r *Runner) nodes(key ed25519.PrivateKey) (out []*reported, err error) {
	cluster, err := r.writePeopleCluster()
	all, known, err2 := r.known()
	if err = cmp.Or(err, err2); err != nil {
		return nil, err
	}
	for _, n := range cluster.Nodes {
		conf, err := cluster.TLS(n.ID, recovery.Protocol)
		if err != nil {
			return nil, err
		}
		node := recovery.Node{ID: n.ID, API: n.API, TLS: conf, Cluster: cluster.ID, Author: auth.Operator, Key: key, Dial: r.Dial, Member: r.memberKey(n.ID)}
		// The file counts if it is newer than all CONFIGs here, as after a restore. Else another copy may have replaced its key.
		// Without both, no key counts: somebody has deleted the list, and those of the first CONFIG may have been replaced.
		if node.Member == nil || named(all, node.Member) {
			node.Member = known.KeyOf(n.ID)
		}
		out = append(out, &reported{Node: node, source: &node})
	}
	return out, nil
}

// ask has all nodes report. With patience it waits for nodes that start, or that may just have lost the log.
func (r *Runner) ask(ctx context.Context, nodes []*reported, patience bool) {
	lists.AtOnce(nodes, func(_ int, n *reported) {
		for end := time.Now().Add(openTime); ; time.Sleep(time.Second) {
			n.err = n.timed(ctx, func(ctx context.Context) (err error) { n.Report, err = n.Node.Report(ctx); return err })
			wait := errors.Is(n.err, recovery.ErrNotOpen) || n.err == nil && n.Follows
			if !wait || !patience || time.Now().After(end) || ctx.Err() != nil {
				return
			}
		}
	})
	for _, n := range nodes {
		if n.err != nil {
			r.say("%s  %v", n.ID, n.err)
		} else if !n.Follows {
			r.say("%s  has its state ready", n.ID)
		}
		if n.err == nil && n.LacksKeepers > 0 {
			r.say("%s  restarts for the new log only when enough keepers hold its root key: start the keepers (%d more)", n.ID, n.LacksKeepers)
		}
	}
}

// following are the nodes that read the log, or may read it again.
func (r *Runner) following(nodes []*reported) []*reported {
	return those(r.answered(nodes), func(n *reported) bool { return n.Follows })
}

// leave has nodes leave a log that is not closed. Kafka may only have hidden it, and what is written there
// from now on would be lost. It is an error if one has gone on since its report.
func leave(ctx context.Context, nodes []*reported) error {
	errs := make([]error, len(nodes))
	lists.AtOnce(nodes, func(i int, n *reported) {
		var now recovery.Report
		err := new(reported).timed(ctx, func(ctx context.Context) (err error) { now, err = n.Leave(ctx, n.Generation); return err }) // n may have used up its time for rows
		if err != nil || len(now.Undecided) > len(n.Undecided) || !slices.EqualFunc(now.Places, n.Places, func(a, b meta.Place) bool { return a == b || a.Next <= 0 }) {
			errs[i] = conflict(string(n.ID), "does not confirm the state that it has told, so no new log was made. Writes wait: run this again, with --close if it asks for that. If this comes back, stop that node")
		}
	})
	return cmp.Or(errs...)
}

// awaitNodes returns when all nodes that have answered follow the new log.
func (r *Runner) awaitNodes(ctx context.Context, nodes []*reported, generation int) error {
	r.say("Make new backups of k nodes when this command has ended: those from before cannot be mixed with later ones")
	r.say("log   waiting up to %v for the nodes to follow it. One with a full disk needs room first", followTime)
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	follows := func(n *reported) bool { // a restore revokes the old tokens ahead of its CONFIG in the control topic
		if n.Generation < generation || !r.restoring {
			return n.Generation >= generation
		}
		_, seen, _ := meta.ReadChain(n.Configs, r.t.Cluster.ID)
		return seen.Generation >= generation && n.Epoch >= seen.Epoch
	}
	for _, n := range those(nodes, func(n *reported) bool { return n.err == nil }) {
		for !follows(n) {
			if !sleep.For(ctx, time.Second) {
				return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("the new log is complete, but %s does not follow it yet: look at what it logs, and at its alarms in dsvctl status --addr https://%s. "+
					"If it only says that the log is gone, it may not see the new topics: give it its ACLs on them, and the topic_prefix of cluster.yaml", n.ID, n.API))
			}
			if now, err := n.Node.Report(ctx); err == nil {
				n.Report = now
			}
		}
		r.say("%s  follows the new log", n.ID)
	}
	return os.RemoveAll(r.lay.restored()) // a restore has ended: no later run may be taken for one
}

// look asks each node once for its report. A node that has not applied the CONFIG of epoch counts as failed.
func look(ctx context.Context, nodes []*reported, epoch uint64, ask func(*recovery.Node, context.Context) (recovery.Report, error)) []*reported {
	lists.AtOnce(nodes, func(_ int, n *reported) {
		if n.Report, n.err = ask(&n.Node, ctx); n.err == nil && uint64(len(n.Configs)) < epoch {
			n.err = errors.New("has not read the newest CONFIG yet")
		}
	})
	return nodes
}

func wholeOf(nodes []*reported) []dsv.NodeID {
	return lists.Pick(nodes, func(n *reported) (dsv.NodeID, bool) { return n.ID, n.err == nil && n.Whole })
}

// those returns the nodes for which is holds.
func those(nodes []*reported, is func(*reported) bool) []*reported {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return !is(n) })
}

func without(nodes, some []*reported) []*reported {
	return those(nodes, func(n *reported) bool { return !slices.Contains(some, n) })
}
