package replica_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// slowScans is a store in which a scan of a whole partition takes 5 ms, while slow is set.
type slowScans struct {
	store.Store
	slow *atomic.Bool
}

type slowScansTxn struct {
	store.Txn
	slow *atomic.Bool
}

func (s slowScans) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, mode)
	return slowScansTxn{tx, s.slow}, err
}

func (t slowScansTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if first := meta.Prefix(0); len(prefix) == len(first) && prefix[0] == first[0] && t.slow.Load() {
		time.Sleep(5 * time.Millisecond)
	}
	return t.Txn.Scan(prefix, page)
}

// A partition rests for a multiple of its work. If its wait for the others counted as work, each would take five times as
// long as the one before. The time is real, since that of a bubble stands while somebody waits for a mutex.
func TestCheckpointsOfManyPartitionsAtOnce(t *testing.T) {
	const partitions = 8
	c, slow := core.New(t, core.Options{Partitions: partitions}), new(atomic.Bool)
	for _, n := range c.Nodes {
		n.Stop()
		n.Store = slowScans{n.Store, slow}
		n.Start()
	}
	for _, n := range c.Nodes {
		n.Ready()
	}
	time.Sleep(3 * time.Second) // they compare their copies
	slow.Store(true)
	n := c.Nodes[0]
	for p := range dsv.Partition(partitions) {
		c.Must(n.Rep.Appender.Append(p, n.Mark(p, -1), nil))
	}
	for p, end := dsv.Partition(0), time.Now().Add(30*time.Second); p < partitions; time.Sleep(10 * time.Millisecond) {
		n.View(func(tx store.Txn) error {
			row, err := meta.ReadCheckpoint(tx, p)
			if row.GetComplete() > 0 {
				p++
			}
			return err
		})
		if time.Now().After(end) {
			t.Fatalf("partition %d has no checkpoint", p)
		}
	}
}

// After a crash all shards are looked at. A partition that has stopped must not keep that from the others.
func TestAStoppedPartitionDoesNotStopTheScrub(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Partitions: 2, Repair: true, Disk: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var h *core.ManualTxn
		for i := 0; h == nil || h.Tx.Partition != 1; i++ {
			h = c.Begin(fmt.Sprint("ns", i), create("K", "v"))
		}
		n.Applied(1, h.PrepareAndCommit())
		for range 5 {
			c.AppendBarrier(0)
		}
		time.Sleep(3 * time.Second)
		n.Crash()
		change(c, n, func(tx store.Txn) error { _, err := tx.Delete(shardKey(h.Set(0))); return err })
		c.LoseRecords(0)
		time.Sleep(time.Minute)
		n.Start()
		time.Sleep(2 * time.Minute)
		if !n.Rep.Partitions.StopOf(0).Stopped() || n.Rep.Inspector.Stats().Shards != 1 {
			t.Errorf("partition 0 has stopped: %q; %d shards", n.Rep.Partitions.StopOf(0).Detail, n.Rep.Inspector.Stats().Shards)
		}
	})
}
