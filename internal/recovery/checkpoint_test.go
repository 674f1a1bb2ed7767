package recovery_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

func trimming(t *testing.T, f func(*core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f(core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Repair: true, KeepLog: 10 * time.Second}))
	})
}

// begins waits until the log begins after an offset, and returns where.
func begins(c *core.Cluster, l *commitlog.Log, after int64) (at int64) {
	c.T.Helper()
	c.Eventually(5*time.Minute, func() (err error) {
		for range 30 {
			c.AppendBarrier(0)
		}
		time.Sleep(time.Second)
		if at, err = faults.FirstOffset(ctx, l, 0); err == nil && at <= after {
			err = fmt.Errorf("the log begins at %d", at)
		}
		return err
	})
	return at
}

// The log is trimmed while a node is off. That one, and one with an empty disk, begin with the snapshot in the log, and
// have all secrets and tokens. Each version has all its shards then.
func TestTrimmedLog(t *testing.T) {
	long.Slow(t)
	trimming(t, func(c *core.Cluster) {
		a, b, wiped, away := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
		write(c, "K", "old", a, b, wiped, away)
		away.Stop()
		write(c, "K", "new", a, b, wiped)
		for i := range 300 { // more than one chunk has room for
			write(c, fmt.Sprint("KEY-", i), "v", a)
		}
		if sums, _ := snapshotOf(c, a.Store); len(sums) < 2 {
			t.Error("the state has one piece")
		}
		c.Broker.Fake().ShufflePartitionLeaders() // another leader epoch
		c.AppendBarrier(commitlog.Control)        // kfake knows where an epoch ends only once the next has a record
		l := c.OpenLog("tool", dsv.NewIncarnation())
		first := begins(c, l, 0)
		write(c, "L", "between", a, b, wiped)
		begins(c, l, first)
		wiped.Wipe()
		for _, n := range []*core.Node{wiped, away} {
			if behind, err := recovery.NeedsCheckpoint(ctx, storeOf(n), logConfig(c)); !behind || err != nil {
				t.Errorf("%s is not behind, or %v", n.ID, err)
			}
			follow(c, n)
			n.Start()
			n.Ready()
			read(c, n, "new")
		}
		write(c, "K", "newer", away, a, b, wiped)
		c.WaitShards(core.Path("app", "K").NS, 4+300)
		for _, n := range c.Nodes[1:] {
			sameSnapshot(c, a, n, 0)
		}
	})
}

func storeOf(n *core.Node) store.Store {
	if n.Store == nil {
		n.Store = badger.OpenMemory()
	}
	return n.Store
}

// A member lies to nodes that start from a checkpoint: it confirms a snapshot of its own, brings an old one back, and
// writes its chunks between the good ones. None of that is accepted.
func TestForgedCheckpoint(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, b, liar := c.Nodes[0], c.Nodes[1], c.Nodes[3]
		write(c, "K", "old", c.Nodes...)
		oldSums, oldChunks := snapshotOf(c, a.Store)
		old := logStartOf(c, a.Store, 0).Next - 1
		write(c, "K", "new", c.Nodes...)
		for _, n := range c.Nodes {
			n.Stop()
		}
		sums, chunks := snapshotOf(c, a.Store)
		now := logStartOf(c, a.Store, 0).Next - 1
		l := c.OpenLog("tool", dsv.NewIncarnation())
		c.Must(l.Trim(ctx, 0, now))
		confirm := func(sum []byte, offset int64, nodes ...*core.Node) {
			for _, n := range nodes {
				c.Append(0, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: n.Confirm(0, offset, sum)}})
			}
		}
		write := func(chunks []*metapb.Chunk) {
			for _, p := range chunks {
				c.Append(0, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: p}})
			}
		}
		confirm(oldSums[0], now, liar, liar)
		confirm(oldSums[0], old, a, b, liar)
		write(oldChunks)
		confirm(sums[0], now, a, liar)
		write(oldChunks)
		write(chunks)
		st := badger.OpenMemory()
		defer st.Close()
		_, err := recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler))
		c.Must(err)
		if x, y := logStartOf(c, a.Store, 0), logStartOf(c, st, 0); x != y {
			t.Errorf("the state is %v, and it takes %v", x, y)
		}
	})
}

func snapshotOf(c *core.Cluster, st store.Store) (sums [][]byte, chunks []*metapb.Chunk) {
	view(c, st, func(tx store.Txn) (err error) {
		if sums, err = state.SnapshotSums(tx, 0, state.NoPause); err != nil {
			return err
		}
		return state.EachChunk(tx, 0, sums, func(p *metapb.Chunk) error {
			chunks = append(chunks, p)
			return nil
		})
	})
	return sums, chunks
}

// The snapshot of a large cluster takes longer to read than anybody waits for its next chunk.
func TestLargeCheckpoint(t *testing.T) {
	long.Only(t)
	bubble(t, func(c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		for i := range 600 {
			write(c, fmt.Sprint("KEY-", i), "v", a)
		}
		for _, n := range c.Nodes {
			n.Stop()
		}
		sums, chunks := snapshotOf(c, a.Store)
		now := logStartOf(c, a.Store, 0).Next - 1
		c.Must(c.OpenLog("tool", dsv.NewIncarnation()).Trim(ctx, 0, now))
		for _, n := range []*core.Node{a, b} {
			c.Append(0, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: n.Confirm(0, now, sums[0])}})
		}
		st := badger.OpenMemory()
		defer st.Close()
		done := make(chan error, 1)
		begin := func() {
			_, err := recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler))
			done <- err
		}
		go begin()
		if err := <-done; err == nil || !strings.Contains(err.Error(), "not whole yet") {
			t.Errorf("the state has no piece: %v", err)
		}
		go begin()
		for _, p := range chunks {
			time.Sleep(50 * time.Second)
			c.Append(0, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: p}})
		}
		if err := <-done; err != nil || len(chunks) < 2 {
			t.Errorf("%d pieces: %v", len(chunks), err)
		}
	})
}

// A node that stopped while it loaded a snapshot has nothing of it, and begins again.
func TestPartOfACheckpoint(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		write(c, "K", "new", a, b)
		begins(c, c.OpenLog("tool", dsv.NewIncarnation()), 0)
		b.Stop()
		c.Must(state.SetGeneration(ctx, b.Store, state.Generation{}, true))
		c.Must(state.DropSnapshot(ctx, b.Store, 0))
		_, chunks := snapshotOf(c, a.Store)
		chunks[0].Rows = chunks[0].Rows[:len(chunks[0].Rows)/2]
		c.Must(state.AddChunk(ctx, b.Store, 0, chunks[0]))
		follow(c, b)
		b.Start()
		b.Ready()
		read(c, b, "new")
	})
}

// A node that installed a snapshot stops before it has looked for its shards. It looks at the next start.
func TestCheckpointAndRestart(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		wiped := c.Nodes[2]
		write(c, "K", "old", c.Nodes...)
		begins(c, c.OpenLog("tool", dsv.NewIncarnation()), 0)
		wiped.Wipe()
		wiped.Reopen()
		follow(c, wiped)
		wiped.Start()
		wiped.Stop()
		wiped.Start()
		wiped.Ready()
		c.WaitShards(core.Path("app", "K").NS, 1)
	})
}

// A learner starts when its CONFIG is no longer in the log. It becomes a holder only once it has all shards, also if it
// was stopped on the way.
func TestALearnerBeginsWithACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 5, NonMembers: 1, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Repair: true, KeepLog: 10 * time.Second})
		old, learner := c.Nodes[1], c.Nodes[4]
		for i := range 20 {
			write(c, fmt.Sprint("KEY-", i), "v", c.Nodes[:4]...)
		}
		next, _, err := c.ConfigWithMember(learner).AssignLearners(old.ID, learner.ID)
		c.Must(err)
		c.ActivateConfig(next, commitlog.Control, 0)
		write(c, "K", "new", c.Nodes[:4]...)
		begins(c, c.OpenLog("tool", dsv.NewIncarnation()), c.AppendBarrier(0))
		learner.Reopen()
		follow(c, learner)
		for range 3 {
			learner.Start()
			time.Sleep(100 * time.Millisecond)
			learner.Stop()
		}
		learner.Start()
		c.Eventually(time.Minute, func() error {
			if !learner.Rep.Freshness.InSync() {
				return errors.New("the learner is not in sync")
			}
			return nil
		})
		if n := learner.Rep.Inspector.Stats().Shards; n != 21 {
			t.Errorf("it is whole with %d shards", n)
		}
		c.ActivateConfig(c.Config().RemoveMember(old.ID), commitlog.Control, 0)
		old.Stop()
		at := c.AppendBarrier(0)
		c.Nodes[3].Applied(0, at)
		learner.Applied(0, at)
		learner.Ready()
		c.Nodes[0].Stop()
		c.Nodes[2].Stop()
		read(c, learner, "new")
	})
}

// A log that has lost records, and has no snapshot in their place, is reported.
func TestNoCheckpoint(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		c.Must(c.Broker.Fake().DeleteRecords("test.log", 0, c.AppendBarrier(0)))
		st := badger.OpenMemory()
		defer st.Close()
		if behind, err := recovery.NeedsCheckpoint(ctx, st, logConfig(c)); behind || err == nil {
			t.Errorf("a node could begin: %v", err)
		}
		if _, err := recovery.Follow(ctx, st, logConfig(c), slog.New(slog.DiscardHandler)); err == nil || errors.Is(err, meta.ErrBroken) {
			t.Errorf("it follows: %v", err)
		}
	})
}

// Somebody had the log lose its first records. The members write the snapshot into it, and others can begin again.
func TestCutLogIsRepaired(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		a := c.Nodes[0]
		write(c, "K", "new", c.Nodes...)
		c.Must(c.Broker.Fake().DeleteRecords("test.log", 0, c.AppendBarrier(0)))
		c.Must(a.Log.Inspect(ctx))
		if !a.Rep.Health.Has(health.LogTruncated) {
			t.Error("it does not know that the log is cut")
		}
		c.Eventually(time.Minute, func() error {
			if a.Rep.Health.Has(health.LogTruncated) {
				return errors.New("the log is still cut")
			}
			return nil
		})
		n := c.Nodes[1]
		n.Wipe()
		follow(c, n)
		n.Start()
		n.Ready()
		read(c, n, "new")
	})
}

// A trimmed log is rebuilt. Nodes go on, also one that had fallen behind the old one, and the new log is trimmed as
// well.
func TestTrimmedLogRebuilt(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		a, wiped, away := c.Nodes[0], c.Nodes[2], c.Nodes[3]
		write(c, "K", "old", c.Nodes...)
		away.Stop()
		write(c, "K", "new", c.Nodes[:3]...)
		begins(c, c.OpenLog("tool", dsv.NewIncarnation()), 0)
		for _, n := range c.Nodes {
			n.Stop()
		}
		m := begin(c, 0)
		m.fill(c, a.Store)
		for _, n := range c.Nodes {
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes {
			n.Ready()
			read(c, n, "new")
		}
		for now := m.FirstOffset(); now <= m.FirstOffset(); time.Sleep(time.Second) {
			for range 30 {
				c.AppendAs(m.Log, 0, &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}})
			}
			var err error
			now, err = faults.FirstOffset(ctx, m.Log, 0)
			c.Must(err)
		}
		wiped.Wipe()
		away.Stop()
		for _, n := range []*core.Node{wiped, away} {
			follow(c, n)
			n.Start()
			n.Ready()
			read(c, n, "new")
		}
	})
}

// k members are behind when the log is trimmed: one is off, and one is cut off. Neither knows of a record that the log
// has lost, so the others go on.
func TestTrimmedLogHasLostNothing(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		a, behind := c.Nodes[0], c.Nodes[2:]
		write(c, "K", "v", c.Nodes...)
		c.CutLog(2)
		behind[1].Stop()
		c.Broker.Fake().ShufflePartitionLeaders() // another leader epoch
		for range 9 {
			c.AppendBarrier(0)
		}
		at := c.AppendBarrier(0)
		a.Applied(0, at)
		c.Must(c.OpenLog("tool", dsv.NewIncarnation()).Trim(ctx, 0, at))
		c.ResetLog(2) // the answer under way is lost
		c.HealLog(2)
		behind[1].Start()
		var said []*wire.Info
		for _, n := range behind {
			c.Eventually(time.Minute, func() error {
				if !n.Rep.Partitions.StopOf(0).Stopped() {
					return errors.New(string(n.ID) + " has not noticed")
				}
				info, err := a.Peers.Info(ctx, n.ID)
				said = append(said, info)
				return err
			})
		}
		if a.ObserveInfo(said...); a.Rep.Partitions.StopOf(0).Stopped() {
			t.Errorf("it has stopped: %s", a.Rep.Partitions.StopOf(0).Detail)
		}
	})
}
