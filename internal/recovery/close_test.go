package recovery_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/core"
)

// closeLog has a node append the last record.
func closeLog(c *core.Cluster, n *core.Node, changes ...func(*meta.Config)) error {
	now := c.Config()
	last := now
	last.Closed = true
	for _, change := range changes {
		change(&last)
	}
	pb, err := last.Sign(c.Operator, now)
	c.Must(err)
	b, err := proto.Marshal(pb)
	c.Must(err)
	var sent bytes.Buffer
	c.Must(recovery.WriteFrame(&sent, b))
	s := recovery.Source{Store: n.Store, ClusterID: now.ClusterID, Partitions: now.Partitions, Replica: core.FakeReplica{Replica: n.Rep}, Host: n.AsHost()}
	return s.CloseLog(&sent)
}

// lost waits until no node reads the log.
func lost(c *core.Cluster) {
	c.T.Helper()
	c.Eventually(10*time.Second, func() error {
		for _, n := range c.Nodes {
			if !n.Rep.Health.Has(health.LogLost) {
				return errors.New(string(n.ID) + " reads on")
			}
		}
		return nil
	})
}

// All nodes stop at the end of a closed log, whatever comes behind it, also one that was off. Reads go
// on, writes are refused, and in the new log they go on.
func TestClosedLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a, off := c.Nodes[0], c.Nodes[3]
		write(c, "K", "old", c.Nodes...)
		off.Stop()
		write(c, "K", "new", c.Nodes[:3]...)
		c.Begin("app", core.Op{Kind: metapb.OpKind_UPDATE, Key: "K", Value: "under way"}).PrepareAt(0, 1, 2)

		c.Must(closeLog(c, a))
		c.Must(closeLog(c, c.Nodes[1]))
		c.AppendBarrier(0)
		c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}})
		off.Start()
		lost(c)
		var first recovery.Report
		for i, n := range c.Nodes {
			s := recovery.Source{Host: n.AsHost(), Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1}
			r, err := s.Report()
			c.Must(err)
			if i == 0 {
				first = r
			}
			if len(r.ReadToEnd) != 2 || !slices.Equal(r.Starts, first.Starts) {
				t.Errorf("%s has %+v, and another one %+v", n.ID, r, first)
			}
		}
		read(c, a, "new")
		if _, err := a.Put(core.Path("app", "K"), "lost"); err == nil {
			t.Error("a write behind the end is acknowledged")
		}
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, a.Store)
		for _, n := range c.Nodes {
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes {
			n.Ready()
			read(c, n, "new")
		}
		write(c, "K", "newer", c.Nodes...)
	})
}

// A log of which a part is damaged can be closed as well. Behind the end of another part, nobody takes its own state
// for the newest.
func TestClosedDamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Partitions: 2})
		k, other := core.Path("app", "K"), dsv.Partition(1)
		if c.Nodes[0].Rep.Partitions.PartitionOf(k.NS) == other {
			other = 0
		}
		_, err := c.Nodes[0].Put(k, "v")
		c.Must(err)
		c.LoseRecords(other)
		c.Eventually(10*time.Second, func() error {
			for _, n := range c.Nodes {
				if !n.Rep.Partitions.StopOf(other).Stopped() {
					return errors.New(string(n.ID) + " has not noticed")
				}
			}
			return nil
		})
		c.Must(closeLog(c, c.Nodes[0]))
		lost(c)
		for _, n := range c.Nodes {
			if _, err := n.Gateway.Secrets.Get(ctx, n.Session(), k, dsv.ReadOptions{Consistency: dsv.Index}); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
				t.Errorf("%s reads the end of a log that has ended: %v", n.ID, err)
			}
			if _, err := n.Put(k, "w"); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
				t.Errorf("%s begins a write behind the end: %v", n.ID, err)
			}
			if _, err := n.Gateway.Secrets.Get(ctx, n.Session(), k, dsv.ReadOptions{}); err != nil {
				t.Errorf("%s: %v", n.ID, err)
			}
		}
		for _, n := range c.Nodes { // one that starts now must not wait for the end of that log
			n.Stop()
			n.Start()
		}
		c.Eventually(10*time.Second, func() error {
			for _, n := range c.Nodes {
				if !n.Rep.Log.Down() || n.Rep.Health.Has(health.PreventsServing) {
					return errors.New(string(n.ID) + " waits for the log")
				}
			}
			return nil
		})
	})
}

// All directories are lost, and the cluster is made again from a backup, without one of its nodes. Nobody waits
// for the stores that had joined with the old keys.
func TestWritesWithNewKeys(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		write(c, "K", "old", c.Nodes...)
		for _, n := range c.Nodes {
			n.Stop()
		}
		m := begin(c, 0)
		m.keys = c.NewKeys()
		m.fill(c, c.Nodes[0].Store)
		for _, n := range c.Nodes[:3] {
			c.Must(n.Store.Close())
			n.Store = nil
			follow(c, n)
			n.Start()
		}
		for _, n := range c.Nodes[:3] {
			n.Ready()
		}
		write(c, "K", "new", c.Nodes[:3]...)
	})
}

// A key of the operator alone, without the log key, closes the log and changes nothing else.
func TestCloseOnlyCloses(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		other := func(c *meta.Config) { c.Operators = [][]byte{c.Operators[0], make([]byte, 32)} }
		open := func(c *meta.Config) { c.Closed = false }
		if closeLog(c, c.Nodes[0], other) == nil || closeLog(c, c.Nodes[0], open) == nil {
			t.Error("a node appends another CONFIG")
		}
	})
}

// Somebody deletes the first record of a new log. A node keeps what it has, and follows the next log.
func TestNewLogWithoutItsBeginning(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		a := c.Nodes[0]
		write(c, "K", "v", c.Nodes...)
		for _, n := range c.Nodes {
			n.Stop()
		}
		was, m := logStartOf(c, a.Store, 0), begin(c, 0)
		m.fill(c, a.Store)
		c.Must(m.Trim(ctx, 0, m.FirstOffset()+1))
		g, err := recovery.Follow(ctx, a.Store, logConfig(c), slog.New(slog.DiscardHandler))
		if !errors.Is(err, recovery.ErrNoSnapshot) || !g.Complete || g.Number != 0 || logStartOf(c, a.Store, 0) != was {
			t.Errorf("it follows %+v: %v", g, err)
		}
		m = begin(c, 1)
		m.fill(c, a.Store)
		follow(c, a)
		newest(c, 2)
		c.Must(m.Trim(ctx, commitlog.Control, m.FirstOffset()+1))
		newest(c, 1)
	})
}

// atLog is a writer for a logger that runs a function at each line.
type atLog func()

func (f atLog) Write(b []byte) (int, error) { f(); return len(b), nil }

// The snapshot that a rebuilt log begins with is trimmed away just when a node has chosen it. The node must give up and
// choose again, although records go on coming.
func TestFirstSnapshotIsTrimmedMeanwhile(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		m, tick := begin(c, 0), &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}}
		m.fill(c, c.Nodes[0].Store)
		limited, stop := context.WithTimeout(ctx, 3*time.Minute)
		var wg sync.WaitGroup
		wg.Go(func() {
			for ; limited.Err() == nil; time.Sleep(10 * time.Second) {
				c.AppendAs(m.Log, 0, tick)
			}
		})
		trim := atLog(func() { c.Must(m.Trim(ctx, 0, c.AppendAs(m.Log, 0, tick))) })
		st := badger.OpenMemory()
		_, err := recovery.Follow(limited, st, logConfig(c), slog.New(slog.NewTextHandler(trim, nil)))
		stop()
		wg.Wait()
		if c.Must(st.Close()); !errors.Is(err, recovery.ErrNoSnapshot) {
			t.Errorf("it ends with %v", err)
		}
	})
}
