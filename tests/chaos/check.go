package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/history"
)

// check is the verdict on a run whose clients asked for so long.
func (r *run) check(ctx context.Context, took time.Duration) error {
	ended := time.Now()
	err := r.awaitWhole(ctx, *heal)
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
		err = r.noOrphans(ctx) // last: its restarts could mend what the other checks look for
	}
	if err != nil {
		return err
	}
	r.settled = r.load.history.Settled(func(in history.Input) history.Output { return learned[in] })
	if err := r.settled.Check(*patience); err != nil {
		return fmt.Errorf("with the unknown outcomes settled: %w", err)
	}
	for i := range nodes {
		said := r.said(i)
		if r.tally.counts()[diedFull] > 0 {
			said = noRoomForTable.ReplaceAllString(said, "")
		}
		if err := disk.Crash(said); err != nil {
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

// awaitWhole waits until the cluster is at rest and lacks nothing. Nobody may write meanwhile.
func (r *run) awaitWhole(ctx context.Context, limit time.Duration) error {
	var ended error
	err := cluster.Within(ctx, limit, func() error {
		if ended = r.allRun(); ended != nil {
			return nil
		}
		return r.whole(ctx)
	})
	if err != nil {
		return fmt.Errorf("the cluster is not whole %w", err)
	}
	return ended
}

func (r *run) whole(ctx context.Context) error {
	var first dsv.Status
	var shards int64
	for i := range nodes {
		s, own, err := r.status(ctx, i)
		if err != nil {
			return err
		}
		if i == 0 {
			first, shards = s, own.Shards
		}
		if s.State != dsv.Healthy || own.Staged != 0 || own.Shards != shards {
			return fmt.Errorf("%s says %s %q %q; it has %d staged rows and %d shards, n1 has %d", name(i), s.State, s.Why, s.Alarms, own.Staged, own.Shards, shards)
		}
		for p, at := range s.Partitions {
			if other := first.Partitions[p]; at.Applied != other.Applied || at.Diverged != "" {
				return fmt.Errorf("%s has %+v, and n1 %+v", name(i), at, other)
			}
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
		if err := cluster.Within(ctx, *patience, func() error {
			out, err := history.Ask(ctx, r.at[0], p, history.Input{Kind: history.Get})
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
	if err := r.awaitWhole(ctx, *heal); err != nil {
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
				errs[i] = cluster.Within(ctx, *patience, func() error {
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
	if err := r.awaitWhole(ctx, *patience); err != nil {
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
	for _, m := range s.Members {
		if m.Node == s.Node {
			own = m
		}
	}
	if !own.Whole || own.Holes != 0 {
		err = fmt.Errorf("%s is not whole: it has %d holes and lags by %d, and says %q %q", name(i), own.Holes, own.Lag, s.Why, s.Alarms)
	}
	return s, own, err
}

// readBack reads every version of every key. It returns what became of the writes of unknown outcome.
func (r *run) readBack(ctx context.Context) (map[history.Input]history.Output, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	learned := map[history.Input]history.Output{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for node := range nodes {
		wg.Go(func() {
			for i := node; i < len(r.load.keys) && ctx.Err() == nil; i += nodes {
				k := r.load.keys[i]
				versions, err := r.readKey(ctx, node, k.path)
				for _, w := range k.writes {
					if err != nil {
						break
					}
					var out history.Output
					out, err = r.settle(ctx, node, w, versions)
					mu.Lock()
					learned[w.in] = out
					mu.Unlock()
				}
				if err != nil {
					fail(fmt.Errorf("%s: %w", k.path, err))
				}
			}
		})
	}
	wg.Wait()
	return learned, context.Cause(ctx)
}

// readKey reads all versions of a secret through one node, as a part of the history. It returns the
// version of each value. Every holder must have a good shard of each.
func (r *run) readKey(ctx context.Context, node int, p dsv.Path) (map[string]uint64, error) {
	read := func(in history.Input) (out history.Output, err error) {
		err = cluster.Within(ctx, *patience, func() (err error) {
			out = r.load.history.Do(r.Clients+node, in, func() (out history.Output) {
				out, err = history.Ask(ctx, r.at[node], p, in)
				return out
			})
			if out.Outcome == history.NotFound {
				return nil
			}
			return err
		})
		return out, err
	}
	versions := map[string]uint64{}
	for v := uint64(1); ; v++ {
		out, err := read(history.Input{Key: p.String(), Kind: history.GetVersion, Version: v})
		if err != nil {
			return nil, fmt.Errorf("%s does not read version %d: %w", name(node), v, err)
		}
		if out.Outcome == history.NotFound {
			break
		}
		if other, twice := versions[out.Value]; twice {
			return nil, fmt.Errorf("versions %d and %d hold the same write %q", other, v, out.Value)
		}
		versions[out.Value] = v
	}
	r.tally.add(readBack, len(versions))
	if _, err := read(history.Input{Key: p.String(), Kind: history.Get}); err != nil || len(versions) == 0 {
		return versions, err
	}
	var lacks error
	err := cluster.Within(ctx, *patience, func() error {
		s, err := r.at[node].Shards(ctx, p)
		if err == nil && len(s.Versions) != len(versions) {
			lacks = fmt.Errorf("%d versions are read, and %d have shards", len(versions), len(s.Versions))
		}
		for _, v := range s.Versions {
			for _, h := range v.Holders {
				if h.State == "silent" || h.State == "not-asked" { // a busy machine
					err = fmt.Errorf("%s does not tell of its shard", h.Node)
				} else if h.State != "good" {
					lacks = fmt.Errorf("%s says that it is whole, and its shard of version %d is %s", h.Node, v.Version, h.State)
				}
			}
		}
		return err
	})
	return versions, errors.Join(err, lacks)
}

// settle holds one write to the versions that are there, and tells what became of it. For a 504 all
// nodes must tell the same, and it must fit the versions. A delete without an answer stays unknown.
func (r *run) settle(ctx context.Context, node int, w write, versions map[string]uint64) (history.Output, error) {
	v, there := versions[w.in.Value]
	deletes := w.in.Kind == history.Delete
	if w.out.Outcome != history.Unknown {
		if w.out.Outcome == history.OK && !deletes && v != w.out.Version {
			return w.out, fmt.Errorf("version %d was acknowledged as %q, and %s does not read that", w.out.Version, w.in.Value, name(node))
		}
		return w.out, nil
	}
	if w.operation != "" {
		o, err := r.outcome(ctx, w.operation)
		committed := o.State == dsv.Committed
		if err == nil && !deletes && (committed != there || committed && (len(o.Results) != 1 || o.Results[0].Version != v)) {
			err = fmt.Errorf("the write of %q is %+v, and its version is %d", w.in.Value, o, v)
		}
		if err != nil {
			return w.out, err
		}
		there = committed
		r.tally.add("writes settled by their id", 1)
	} else if deletes {
		return w.out, nil
	}
	if !there {
		return history.Output{Outcome: history.NoEffect}, nil
	}
	return history.Output{Version: v}, nil
}

// outcome asks every node what the log has decided.
func (r *run) outcome(ctx context.Context, operation string) (first dsv.Outcome, err error) {
	id, err := dsv.ParseTxID(operation)
	if err != nil {
		return first, err
	}
	for i, cl := range r.at {
		var o dsv.Outcome
		if err := cluster.Within(ctx, *patience, func() (err error) {
			if o, err = cl.Operation(ctx, id); err == nil && o.State == dsv.Pending {
				err = errors.New("it is pending")
			}
			return err
		}); err != nil {
			return first, fmt.Errorf("operation %s on %s: %w", id, name(i), err)
		}
		if o.Position = (dsv.Position{}); i == 0 {
			first = o
		} else if !reflect.DeepEqual(o, first) {
			return first, fmt.Errorf("operation %s is %+v on n1 and %+v on %s", id, first, o, name(i))
		}
	}
	return first, nil
}
