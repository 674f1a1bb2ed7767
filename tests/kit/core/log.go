package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// LogRecord is one record as it is stored in the log. Record is nil for a void one.
type LogRecord struct {
	Offset      int64
	Incarnation dsv.Incarnation
	Record      *metapb.Record
}

// ReadLog is Records, decoded.
func (c *Cluster) ReadLog(p dsv.Partition) (out []LogRecord) {
	c.T.Helper()
	for _, r := range c.Records(p) {
		m := meta.Decode(r.Body)
		out = append(out, LogRecord{Offset: r.Offset, Incarnation: r.Incarnation, Record: m})
	}
	return out
}

// Records reads a partition from its beginning to its end.
func (c *Cluster) Records(p dsv.Partition) (out []commitlog.Record) {
	c.T.Helper()
	l := c.OpenLog("reader", dsv.NewIncarnation())
	defer func() { _ = l.Close() }()
	end, err := l.EndOffset(context.Background(), p)
	c.Must(err)
	c.Must(l.Start(nil))
	for int64(len(out)) < end {
		b, err := l.Poll(context.Background())
		c.Must(err)
		for _, r := range b.Records {
			if r.Partition == p && int64(len(out)) < end {
				out = append(out, r)
			}
		}
	}
	return out
}

// Commits returns the transactions of all COMMITs in a partition, in log order. If nodes are given, it returns only
// those that their processes have appended.
func (c *Cluster) Commits(p dsv.Partition, of ...*Node) (txs []dsv.TxID) {
	c.T.Helper()
	for _, x := range c.ReadLog(p) {
		by := func(n *Node) bool { return n.inc == x.Incarnation }
		if len(of) > 0 && !slices.ContainsFunc(of, by) {
			continue
		}
		for _, m := range inspect.Commits(x.Record) {
			txs = append(txs, meta.DecodePrepare(m.GetPrepare()).Tx)
		}
	}
	return txs
}

// WaitSettled waits until no running node holds anything staged.
func (c *Cluster) WaitSettled(limit time.Duration) {
	c.T.Helper()
	c.WaitSettledExcept(limit)
}

// WaitSettledExcept is WaitSettled that ignores some nodes.
func (c *Cluster) WaitSettledExcept(limit time.Duration, but ...int) {
	c.T.Helper()
	// The last holder may not have begun its prepare. Simulated time passes only after it has.
	time.Sleep(time.Microsecond)
	c.Eventually(limit, func() error {
		for i, n := range c.Nodes {
			if n.Rep == nil || slices.Contains(but, i) {
				continue
			}
			if st := n.Rep.Inspector.Stats(); st.Staged != 0 || st.StagedBytes != 0 {
				return fmt.Errorf("%s: %d staged rows, %d bytes", n.ID, st.Staged, st.StagedBytes)
			}
		}
		return nil
	})
}

// WaitShards waits until every holder of a namespace has that many shards, the other nodes have none, and no node has a
// missing shard. A holder that came late is still offered its shards.
func (c *Cluster) WaitShards(ns dsv.Namespace, shards int64) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		for _, n := range c.Nodes {
			want := shards
			if n.Rank(ns) < 0 {
				want = 0
			}
			if st := n.Rep.Inspector.Stats(); st.Shards != want || st.Missing != 0 {
				return fmt.Errorf("%s: %d shards, want %d, and %d holes", n.ID, st.Shards, want, st.Missing)
			}
		}
		return nil
	})
}

// StatusOf returns what node i knows of a transaction.
func (c *Cluster) StatusOf(i int, t dsv.TxID) (s meta.TxStatus) {
	c.T.Helper()
	c.Nodes[i].View(func(tx store.Txn) (err error) {
		s, err = meta.LookupTx(tx, t)
		return err
	})
	return s
}

// WaitOutcome waits until node i knows the outcome of a transaction.
func (c *Cluster) WaitOutcome(i int, t dsv.TxID) (s meta.TxStatus) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		if s = c.StatusOf(i, t); !s.State.Final() {
			return fmt.Errorf("%s: %v", c.Nodes[i].ID, s.State)
		}
		return nil
	})
	return s
}

// Newest is the live version as a node has applied it.
func (c *Cluster) Newest(i int, path dsv.Path) (v meta.Version, ok bool) {
	c.T.Helper()
	c.Nodes[i].View(func(tx store.Txn) (err error) {
		v, ok, err = meta.Newest(tx, c.Nodes[i].Rep.Partitions.PartitionOf(path.NS), path)
		return err
	})
	return v, ok
}

// Version is one version as a node has applied it.
func (c *Cluster) Version(i int, path dsv.Path, n uint64) (v meta.Version, ok bool) {
	c.T.Helper()
	c.Nodes[i].View(func(tx store.Txn) (err error) {
		v, ok, err = meta.LookupVersion(tx, c.Nodes[i].Rep.Partitions.PartitionOf(path.NS), path, n)
		return err
	})
	return v, ok
}
