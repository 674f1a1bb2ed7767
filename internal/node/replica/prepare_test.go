package replica_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

const seconds = int64(time.Second / time.Microsecond)

// bubble runs a test on a cluster inside a bubble.
func bubble(t *testing.T, opt core.Options, f func(*testing.T, *core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, core.New(t, opt)) })
}

func create(key, value string) core.Op {
	return core.Op{Kind: metapb.OpKind_CREATE, Key: key, Value: value}
}

func update(key, value string) core.Op {
	return core.Op{Kind: metapb.OpKind_UPDATE, Key: key, Value: value}
}

// quiet is a replica without staged rows and bytes, with that many stored and missing shards.
func quiet(t *testing.T, n *core.Node, shards, missingShards int64) {
	t.Helper()
	st := n.Rep.Inspector.Stats()
	if st.Staged != 0 || st.StagedBytes != 0 || st.Shards != shards || st.Missing != missingShards {
		t.Errorf("%s: staged %d (%d bytes), shards %d, missing shards %d; want none staged, %d shards, %d missing shards",
			n.ID, st.Staged, st.StagedBytes, st.Shards, st.Missing, shards, missingShards)
	}
}

func TestPrepareIsRefused(t *testing.T) {
	bubble(t, core.Options{Nodes: 6}, func(t *testing.T, c *core.Cluster) {
		time.Sleep(time.Minute) // so that a T0 can lie long ago
		c.Nodes[0].Applied(0, c.AppendBarrier(0))
		e := c.Nodes[0].Rep.Partitions.EstimateE(0)
		outsider, holder := -1, -1
		for i, n := range c.Nodes {
			if n.Rank(core.Path("app", "K").NS) < 0 {
				outsider = i
			} else {
				holder = i
			}
		}
		n := c.Nodes[holder]
		n.Applied(0, c.AppendBarrier(0))
		want := func(name string, err, target error) {
			t.Helper()
			if !errors.Is(err, target) {
				t.Errorf("%s: %v, want %v", name, err, target)
			}
		}
		invalid := dsv.E(dsv.KindInvalid, "", "")
		want("no holder", c.Begin("app", create("K", "v")).TryPrepareAt(outsider), replica.ErrNotHolder)
		want("too early", c.BeginAt("app", e+11*seconds, create("K", "v")).TryPrepareAt(holder), replica.ErrTooEarly)
		want("too late", c.BeginAt("app", e-11*seconds, create("K", "v")).TryPrepareAt(holder), replica.ErrTooLate)

		h := c.Begin("app", create("K", "v"))
		h.Tx.Partition = 7
		_, err := n.Rep.Partitions.DecodePrepare(h.Prepare().Bytes)
		want("another partition than its namespace's", err, invalid)
		h = c.Begin("app", create("K", "v"))
		q := h.PrepareRequest(holder)
		q.From = "n2"
		_, err = n.Holder.Prepare(context.Background(), q)
		want("from another node than its gateway", err, replica.ErrNotGateway)
		// Who has seen a PREPARE must not take its id for one of his own: the holder would refuse the first.
		q = h.PrepareRequest(holder)
		q.From, q.Msg.Gateway = "n2", "n2"
		b, err := proto.Marshal(q.Msg)
		c.Must(err)
		q.Prepare = meta.DecodePrepare(b)
		_, err = n.Holder.Prepare(context.Background(), q)
		want("under the id of another gateway", err, replica.ErrNotGateway)
		for name, s := range map[string][]byte{
			"the shard of another rank":      h.Shard(0, (n.Rank(h.NS)+1)%5),
			"the shard of another share set": c.Begin("app", create("K", "v")).Shard(0, n.Rank(h.NS)),
			"no shard":                       []byte("no shard"),
			"a shard with another content":   append(h.Shard(0, n.Rank(h.NS))[:60:60], h.Shard(0, n.Rank(h.NS))[59:]...)[:len(h.Shard(0, 0))],
		} {
			q = h.PrepareRequest(holder)
			q.Shards = [][]byte{s}
			_, err = n.Holder.Prepare(context.Background(), q)
			want(name, err, invalid)
		}
		q.Shards = nil
		_, err = n.Holder.Prepare(context.Background(), q)
		want("nothing", err, invalid)

		q = c.Begin("app", create("K", "v")).PrepareRequest(holder)
		q.Msg.Ops[0].PaddedSize = 1 << 31
		_, err = n.Holder.Prepare(context.Background(), q)
		want("another size than that of the shard", err, invalid)

		lost := c.Begin("app", update("LOST", "v"))
		for i, n := range c.Nodes {
			if n.Rank(lost.NS) >= 0 {
				lost.Ack(i, n.Keys())
			}
		}
		n.Applied(0, lost.Commit())
		if s := lost.Status(holder); s.State != meta.TxRejected {
			t.Fatalf("%v, want rejected", s.State)
		}
		want("rejected", lost.TryPrepareAt(holder), replica.ErrTooLate)
		quiet(t, n, 0, 0)
	})
}

func TestPrepareNeedsJoin(t *testing.T) {
	bubble(t, core.Options{Stopped: true}, func(t *testing.T, c *core.Cluster) {
		for _, n := range c.Nodes[1:] {
			n.Start()
		}
		for _, n := range c.Nodes[1:] {
			n.Ready()
		}
		h := c.Nodes[1]
		// The first node reads CONFIG and never gets its JOIN into the log.
		n := c.Nodes[0]
		n.Start()
		for n.Rep.Partitions.Applied(0) < 0 {
			time.Sleep(time.Millisecond)
		}
		c.DelayLog(0, 400*time.Millisecond)
		tx := c.BeginAt("app", h.Rep.Partitions.EstimateE(0), create("K", "v"))
		if err := tx.TryPrepareAt(0); !errors.Is(err, replica.ErrNotJoined) {
			t.Errorf("stage: %v, want %v", err, replica.ErrNotJoined)
		}
		if _, err := tx.Fetch(0, 0); !errors.Is(err, replica.ErrNotJoined) {
			t.Errorf("fetch: %v, want %v", err, replica.ErrNotJoined)
		}
		n.Ready()
		if _, err := tx.Fetch(0, 0); err != nil {
			t.Errorf("fetch after the join: %v", err)
		}
	})
}

func TestPrepareTwice(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("A", "v"), create("B", "w"), core.Op{Kind: metapb.OpKind_PUT, Key: "C", Value: "x"})
		h.PrepareAt(0, 0, 0)
		st := c.Nodes[0].Rep.Inspector.Stats()
		if st.Staged != 1 || st.Shards != 3 {
			t.Fatalf("staged %d, shards %d after three stages of one transaction", st.Staged, st.Shards)
		}
		// Another gateway who saw the id cannot get an acknowledgement for what it did not store.
		q := h.PrepareRequest(0)
		q.From = "n5"
		if _, err := c.Nodes[0].Holder.Prepare(context.Background(), q); dsv.KindOf(err) != dsv.KindDenied {
			t.Errorf("a stage of another gateway under the same id: %v, want denied", err)
		}
		h.Caller = "other"
		if err := h.TryPrepareAt(0); !errors.Is(err, replica.ErrPrepareMismatch) {
			t.Errorf("other bytes under the same id: %v", err)
		}
		h.Caller = "hand"
		h.PrepareAt(1, 2, 3)
		off := h.Commit()
		for i := range 4 {
			c.Nodes[i].Applied(0, off)
			quiet(t, c.Nodes[i], 3, 0)
		}
		c.Nodes[4].Applied(0, off)
		quiet(t, c.Nodes[4], 0, 3)
		h.PrepareAt(0) // a late duplicate
		quiet(t, c.Nodes[0], 3, 0)
	})
}

func TestOnlyTheGatewayMayAbort(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("K", "v")).PrepareAt(0)
		rep, holder := c.Nodes[0].Rep, c.Nodes[0].Holder
		if err := holder.Abort(context.Background(), "n2", h.Tx); dsv.KindOf(err) != dsv.KindDenied {
			t.Errorf("another node: %v, want denied", err)
		}
		if st := rep.Inspector.Stats(); st.Staged != 1 || st.Shards != 1 {
			t.Fatalf("staged %d, shards %d after refused revokes", st.Staged, st.Shards)
		}
		if err := h.Abort(0); err != nil {
			t.Fatal(err)
		}
		if a, err := h.Fetch(0, 0); err != nil || len(a.Staged) != 1 || a.State != state.ShardMissing {
			t.Errorf("%+v, %v; want no shard, and the transaction still named to readers", a, err)
		}
		if err := h.TryPrepareAt(0); !errors.Is(err, replica.ErrTooLate) {
			t.Errorf("a stage that came after its revoke: %v", err)
		}
		if err := h.Abort(0); err != nil {
			t.Errorf("again: %v", err)
		}
		c.WaitSettled(time.Minute)
		quiet(t, c.Nodes[0], 0, 0)
		// One that is committed stays.
		h = c.Begin("app", create("K", "v"))
		c.Nodes[0].Applied(0, h.PrepareAndCommit())
		if err := h.Abort(0); err != nil {
			t.Errorf("committed: %v", err)
		}
		quiet(t, c.Nodes[0], 1, 0)
		if err := holder.Abort(context.Background(), core.Gateway, dsv.TxID{Partition: 99}); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("a partition that does not exist: %v", err)
		}
	})
}

// What a decision does to the rows: live, gone, or missing.
func TestDecisionMovesRows(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, other := c.Nodes[0], c.Nodes[4]
		h1 := c.Begin("app", create("K", "one"))
		h1.PrepareAt(0, 1, 2, 3)
		if a, err := h1.Fetch(0, 0); err != nil || a.State != state.ShardGood || len(a.Staged) != 1 || a.Staged[0] != h1.Tx || a.Decided != -1 {
			t.Errorf("staged: %+v, %v", a, err)
		}
		off := h1.Commit()
		n.Applied(0, off)
		other.Applied(0, off)
		if a, err := h1.Fetch(0, 0); err != nil || a.State != state.ShardGood || len(a.Staged) != 0 || a.Decided != off {
			t.Errorf("committed: %+v, %v", a, err)
		}
		if a, err := h1.Fetch(4, 0); err != nil || a.State != state.ShardMissing || a.Decided != off {
			t.Errorf("not staged: %+v, %v", a, err)
		}
		quiet(t, n, 1, 0)
		quiet(t, other, 0, 1)
		missingShards, _, err := other.Rep.Repairs.Missing(0, nil, 10)
		if err != nil || len(missingShards) != 1 || missingShards[0].Set != h1.Set(0) || missingShards[0].Version != 1 || missingShards[0].State != state.ShardMissing {
			t.Fatalf("missing shards %+v, %v", missingShards, err)
		}

		h2 := c.Begin("app", update("K", "two"))
		h2.PrepareAt(0, 1, 2, 3, 4)
		c.WaitSettled(time.Minute)
		quiet(t, n, 1, 0)

		// A destroy removes shards, and the notes of missing ones.
		d := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true})
		d.PrepareAt(0, 1, 2, 3)
		off = d.Commit()
		for _, n := range c.Nodes {
			n.Applied(0, off)
			quiet(t, n, 0, 0)
		}
	})
}

// A PREPARE and its decision at one moment: whatever comes first, no row is left over and none is lost.
func TestPrepareRacesDecision(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		const rounds = 40
		live := int64(0)
		for i := range rounds {
			commit := i%2 == 0
			op := create("K"+string(rune('A'+i%26))+strings.Repeat("x", i/26), "v")
			if !commit {
				op.Kind = metapb.OpKind_UPDATE // of nothing
			}
			h := c.Begin("app", op)
			h.PrepareAt(0, 1, 2, 3)
			var wg sync.WaitGroup
			var err error
			q := h.PrepareRequest(4)
			wg.Go(func() { _, err = n.Holder.Prepare(context.Background(), q) })
			n.Applied(0, h.Commit())
			wg.Wait()
			a, ferr := h.Fetch(4, 0)
			if ferr != nil || len(a.Staged) != 0 {
				t.Fatalf("round %d: %+v, %v", i, a, ferr)
			}
			switch {
			case !commit && a.State != state.ShardMissing:
				t.Fatalf("round %d: the shard of a rejected transaction stayed", i)
			case commit && err != nil:
				t.Fatalf("round %d: stage: %v", i, err)
			case commit && a.State != state.ShardGood:
				t.Fatalf("round %d: acknowledged, committed and %v", i, a.State)
			case commit:
				live++
			}
		}
		quiet(t, n, live, 0)
	})
}

// A PREPARE whose caller is gone: the rows are either counted or not there.
func TestPrepareWhoseCallerLeaves(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i := range 60 {
			h := c.Begin("app", create("K", "v"))
			ctx, cancel := context.WithCancel(context.Background())
			var wg sync.WaitGroup
			wg.Go(func() { _, _ = n.Holder.Prepare(ctx, h.PrepareRequest(0)) })
			if i%2 == 0 {
				wg.Go(cancel)
			}
			wg.Wait()
			cancel()
			ctx, cancel = context.WithCancel(context.Background())
			wg.Go(func() { _ = n.Holder.Abort(ctx, core.Gateway, h.Tx) })
			if i%3 == 0 {
				wg.Go(cancel)
			}
			wg.Wait()
			cancel()
		}
		c.Eventually(time.Minute, func() error {
			if n.Rep.Inspector.Stats().Staged != 0 {
				return errors.New("staged")
			}
			return nil
		})
		quiet(t, n, 0, 0)
		n.Stop()
		n.Start()
		quiet(t, n, 0, 0) // counted anew from the rows
	})
}

// A row that never gets a COMMIT goes by itself, in an idle partition too.
func TestStagedTransactionsExpire(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		before := c.Nodes[0].Rep.Partitions.Applied(0)
		for range 200 {
			c.Begin("app", create("K", "v")).PrepareAt(0, 1)
		}
		began := time.Now()
		c.Eventually(time.Minute, func() error {
			for _, i := range []int{0, 1} {
				if n := c.Nodes[i].Rep.Inspector.Stats().Staged; n != 0 {
					return errors.New("staged")
				}
			}
			return nil
		})
		if d := time.Since(began); d > 40*time.Second {
			t.Errorf("it took %v", d)
		}
		quiet(t, c.Nodes[0], 0, 0)
		if barriers := c.Nodes[0].Rep.Partitions.Applied(0) - before; barriers > 16 {
			t.Errorf("%d records for it: a BARRIER per ttl and node is enough", barriers)
		}
	})
}

// Who takes a node does not destroy what it has coordinated long before, at holders that have not read the COMMIT.
func TestALateAbortDestroysNothing(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.CutLog(4)
		h := c.Begin("app", create("K", "v"))
		at := h.PrepareAndCommit()
		time.Sleep(10 * time.Minute)
		c.Must(h.Abort(4))
		c.HealLog(4)
		c.Nodes[4].Applied(0, at)
		quiet(t, c.Nodes[4], 1, 0)
	})
}
