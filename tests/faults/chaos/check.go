package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// check is the verdict on a run whose clients asked for so long.
func (r *run) check(ctx context.Context, took time.Duration) error {
	ended := time.Now()
	err := r.awaitInSync(ctx, *heal)
	if err == nil {
		r.say("the cluster is whole after %.1f s: nothing staged, no holes", time.Since(ended).Seconds())
	}
	if err := errors.Join(err, r.load.history.Check(*patience)); err != nil {
		return err
	}
	if err := r.compareDigests(ctx); err != nil {
		return err
	}
	learned, err := r.readBack(ctx)
	if err == nil {
		err = r.noOrphans(ctx) // last: its restarts could repair what the other checks look for
	}
	if err != nil {
		return err
	}
	r.settled = r.load.history.Settled(func(in history.Input) history.Output { return learned[in.Value] })
	if err := r.settled.Check(*patience); err != nil {
		return fmt.Errorf("with the unknown outcomes settled: %w", err)
	}
	for i := range nodes {
		said := r.said(i)
		if r.tally.counts()[diedFull] > 0 {
			said = noRoomForTable.ReplaceAllString(said, "")
		}
		if err := disk.CheckNoCrash(said); err != nil {
			return fmt.Errorf("%s: %w", name(i), err)
		}
	}
	n := r.tally.counts()
	all, writes := float64(n[answers])/took.Seconds(), float64(n[acknowledged])/took.Seconds()
	r.say("the digests are equal, every version is read back, and the history is linearizable; %.0f answers and %.1f acknowledged writes a second", all, writes)
	if all < *rate || writes < *rate/20 {
		return fmt.Errorf("that proves too little: -rate asks for %g and %g", *rate, *rate/20)
	}
	return r.allRun()
}

// awaitInSync waits until the cluster is at rest and lacks nothing. Nobody may write meanwhile.
func (r *run) awaitInSync(ctx context.Context, limit time.Duration) error {
	var ended error
	err := cluster.Retry(ctx, limit, func() error {
		if ended = r.allRun(); ended != nil {
			return nil
		}
		return r.checkInSync(ctx)
	})
	if err != nil {
		return fmt.Errorf("the cluster is not whole %w", err)
	}
	return ended
}

func (r *run) checkInSync(ctx context.Context) error {
	all, err := cluster.CheckInSync(ctx, r.at)
	if err != nil {
		return err
	}
	for _, s := range all {
		if shards := cluster.SelfStatus(s).Shards; shards != cluster.SelfStatus(all[0]).Shards {
			return fmt.Errorf("%s has %d shards, and n1 has %d", s.Node, shards, cluster.SelfStatus(all[0]).Shards)
		}
	}
	return nil
}

// noOrphans holds each node to one shard for each version. A node counts its rows only when it starts.
func (r *run) noOrphans(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	versions := r.tally.counts()[readBack]
	for _, p := range r.fillers {
		if err := cluster.Retry(ctx, *patience, func() error {
			out, err := history.Execute(ctx, r.at[0], p, history.Input{Kind: history.Get})
			versions += int(out.Version)
			return err
		}); err != nil {
			return err
		}
	}
	for i := range nodes {
		if err := errors.Join(r.allRun(), r.end(ctx, i, false), r.c.Node(i).Start()); err != nil {
			return err
		}
	}
	if err := r.awaitInSync(ctx, *heal); err != nil {
		return err
	}
	_, own, err := r.status(ctx, 0) // all have as many
	if err == nil && own.Shards != int64(versions) {
		err = fmt.Errorf("each node has %d shards, and there are %d versions", own.Shards, versions)
	}
	return err
}

// digestEvery: a node shows the digest of its state at the last offset that is a multiple of this.
const digestEvery = 256

// compareDigests writes through all nodes until each partition has passed the next such offset. So the
// digests are of a state that has all of the run.
func (r *run) compareDigests(ctx context.Context) error {
	before, err := r.at[0].Status(ctx)
	if err != nil {
		return err
	}
	partitions := r.c.Topology().Log.Partitions
	errs := make([]error, nodes*partitions)
	var wg sync.WaitGroup
	for i := range errs {
		at, node := before.Partitions[i/nodes], i%nodes
		p := mustPath("digest", fmt.Sprint("KEY-", node))
		for n := 0; meta.PartitionOf(p.NS, partitions) != at.Partition; n++ {
			p = mustPath(fmt.Sprint("digest/", n), fmt.Sprint("KEY-", node))
		}
		r.fillers = append(r.fillers, p)
		wg.Go(func() {
			for left := digestEvery - at.Applied%digestEvery; left > 0 && errs[i] == nil; left -= nodes {
				errs[i] = cluster.Retry(ctx, *patience, func() error {
					_, err := r.at[node].Put(ctx, p, dsv.SecretOf(fmt.Append(nil, time.Now())), nil)
					return err
				})
			}
		})
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("a write after all faults: %w", err)
	}
	if err := r.awaitInSync(ctx, *patience); err != nil {
		return err
	}
	digests := map[int]string{} // by partition
	for i := range nodes {
		s, err := r.at[i].Status(ctx)
		if err != nil {
			return err
		}
		for p, at := range s.Partitions {
			var offset int64
			if _, _ = fmt.Sscanf(at.Digest, "%d:", &offset); offset <= before.Partitions[p].Applied {
				return fmt.Errorf("%s has no digest after offset %d: %+v", name(i), before.Partitions[p].Applied, at)
			}
			if i > 0 && at.Digest != digests[p] {
				return fmt.Errorf("partition %d has the digest %s on n1, and %s on %s", p, digests[p], at.Digest, name(i))
			}
			digests[p] = at.Digest
		}
	}
	return nil
}

// status is what a node says of the cluster and of itself. It is an error if the node lacks a shard.
func (r *run) status(ctx context.Context, i int) (s dsv.Status, own dsv.MemberStatus, err error) {
	if s, err = r.at[i].Status(ctx); err != nil {
		return s, own, fmt.Errorf("%s: %w", name(i), err)
	}
	own = cluster.SelfStatus(s)
	if !own.Whole || own.Holes != 0 {
		err = fmt.Errorf("%s is not whole: it has %d holes and lags by %d, and says %q %q", name(i), own.Holes, own.Lag, s.Why, s.Alarms)
	}
	return s, own, err
}

// readBack checks the ledger, and ends the history with a read of each key. It returns what became of each write, by
// its value. A delete without an answer stays unknown.
func (r *run) readBack(ctx context.Context) (map[string]history.Output, error) {
	report, err := ledger.Check(ctx, &r.load.ledger, r.at, ledger.Options{Timeout: *patience, OneNode: true, Shards: true})
	if err != nil {
		return nil, err
	}
	r.tally.add(readBack, report.Versions)
	learned := map[string]history.Output{}
	for _, w := range report.Writes {
		switch w.Result {
		case ledger.Acknowledged:
			learned[w.Value] = history.Output{Version: w.Version}
		case ledger.Refused:
			learned[w.Value] = history.Output{Outcome: history.NoEffect}
		default:
			learned[w.Value] = history.Output{Outcome: history.Unknown}
		}
		if ledger.ResultOf(w.Err) == ledger.Unknown {
			r.tally.add("writes settled by their id", 1)
		}
	}
	for i, k := range r.load.keys {
		if err := cluster.Retry(ctx, *patience, func() error { return r.readLast(ctx, i%nodes, k.path) }); err != nil {
			return nil, fmt.Errorf("%s: %w", k.path, err)
		}
	}
	return learned, nil
}

// readLast reads a secret as a part of the history, which alone can tell whether it should be deleted.
func (r *run) readLast(ctx context.Context, node int, p dsv.Path) (err error) {
	in := history.Input{Key: p.String(), Kind: history.Get}
	out := r.load.history.Do(r.Clients+node, in, func() (out history.Output) {
		out, err = history.Execute(ctx, r.at[node], p, in)
		return out
	})
	if out.Outcome == history.NotFound {
		return nil
	}
	return err
}
