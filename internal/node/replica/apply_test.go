package replica_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// small is a store whose transactions hold few bytes.
type small struct {
	store.Store
	limit int
	full  atomic.Int64 // how often one was too big
}

func (s *small) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	return &smallTxn{tx, s, 0}, err
}

type smallTxn struct {
	store.Txn
	s *small
	n int
}

func (t *smallTxn) Put(key, value []byte) error {
	t.n += len(key) + len(value)
	if t.n > t.s.limit {
		t.s.full.Add(1)
		return store.ErrTxnTooBig
	}
	return t.Txn.Put(key, value)
}

// One fetch can bring more than fits one store transaction: it is applied in
// parts, and nothing is left locked.
func TestMoreRecordsThanOneTransaction(t *testing.T) {
	bubble(t, core.Options{Stopped: true}, func(t *testing.T, c *core.Cluster) {
		for _, n := range c.Nodes[1:] {
			n.Start()
		}
		for _, n := range c.Nodes[1:] {
			n.Ready()
		}
		var last *core.ManualTxn
		var off int64
		for range 20 {
			last = c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "A", Value: "v"}, core.Op{Kind: metapb.OpKind_PUT, Key: "B", Value: "w"})
			last.PrepareAt(1, 2, 3, 4)
			off = last.Commit()
		}
		s := &small{Store: badger.OpenMemory(), limit: 8 << 10}
		n := c.Nodes[0]
		n.Store = s
		n.Start()
		c.Eventually(time.Minute, func() error {
			if err := n.Rep.Lifecycle.Err(); err != nil {
				return err
			}
			return n.Rep.Health.Check(health.DelaysStart)
		})
		n.Applied(0, off)
		if s.full.Load() == 0 {
			t.Error("no transaction was too big: this shows nothing")
		}
		if st := last.Status(0); st.State != meta.TxCommitted || st.Results[1].Version != 20 {
			t.Errorf("the last batch is %+v", st)
		}
		if err := c.Begin("app", create("K", "v")).TryPrepareAt(0); err != nil {
			t.Errorf("stage afterwards: %v", err)
		}
	})
}

// A process that stands still in the middle of a record for longer than a store
// transaction lives goes on with that record.
func TestPauseWhileApplying(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		st := hook(n)
		h := c.Begin("app", create("K", "v"))
		h.PrepareAt(0, 1, 2, 3)
		n.Applied(0, c.AppendBarrier(0))
		began := time.Now()
		once(&st.reserve, func() { time.Sleep(45 * time.Second) })
		n.Applied(0, h.Commit())
		if time.Since(began) < 45*time.Second {
			t.Error("it was not stopped: this shows nothing")
		}
		if err := errors.Join(n.Rep.Lifecycle.Err(), n.Rep.Health.Refusal(health.StopsApplying)); err != nil || h.Status(0).State != meta.TxCommitted {
			t.Errorf("%v, %v", err, h.Status(0).State)
		}
		quiet(t, n, 1, 0)
	})
}

// A full disk stops applying and nothing else: the node says so and goes on
// by itself once there is room.
func TestFullDiskWhileApplying(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		st := hook(n)
		c.WaitSettled(time.Minute)
		st.full.Store(true)
		before := n.Rep.Partitions.Applied(0)
		h := c.Begin("app", create("K", "v"))
		h.PrepareAt(1, 2, 3, 4)
		off := h.Commit()
		c.Nodes[1].Applied(0, off)
		time.Sleep(5 * time.Minute)
		if err := n.Rep.Lifecycle.Err(); err != nil || n.Rep.Partitions.Applied(0) != before {
			t.Fatalf("after five minutes: %v, applied %d", err, n.Rep.Partitions.Applied(0)-before)
		}
		if err := n.Rep.Health.Refusal(health.StopsApplying); dsv.CodeOf(err) != dsv.CodeDiskFull {
			t.Errorf("the node says %v", err)
		}
		if late := c.Nodes[1].Rep.Partitions.Applied(0) - off; late > 5 {
			t.Errorf("%d records in five minutes without writes", late)
		}
		st.full.Store(false)
		n.Applied(0, off)
		if err := n.Rep.Health.Refusal(health.StopsApplying); err != nil || h.Status(0).State != meta.TxCommitted {
			t.Errorf("with room again: %v, %v", err, h.Status(0).State)
		}
	})
}

// Waiters go when their wait ends, and nobody waits on a replica that stopped.
func TestWaitersEnd(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		rep := c.Nodes[0].Rep
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := rep.Partitions.WaitApplied(ctx, dsv.Position{Offset: 1 << 40}); err == nil {
			t.Error("a position that is not there was applied")
		}
		done := make(chan error, 3)
		go func() { done <- rep.Partitions.WaitApplied(context.Background(), dsv.Position{Offset: 1 << 40}) }()
		go func() {
			_, err := rep.Appender.Barrier(context.Background(), 0)
			for err == nil {
				time.Sleep(time.Millisecond) // else the bubble's clock stands
				_, err = rep.Appender.Barrier(context.Background(), 0)
			}
			done <- err
		}()
		events, stop := rep.Notifier.Subscribe(dsv.TxID{})
		defer stop()
		time.Sleep(time.Second)
		c.Nodes[0].Stop()
		for range 2 {
			err := <-done
			if err == nil {
				t.Error("a waiter on a stopped replica was told that all is well")
			} else if k := dsv.KindOf(err); k != dsv.KindUnavailable {
				t.Errorf("%v is of kind %d: it must be a 503", err, k)
			}
		}
		<-rep.Lifecycle.Stopped() // which gateways wait for beside their events
		if len(events) > 0 {
			t.Error("an event of a stopped replica")
		}
	})
}

// A gateway has a holder authorize one transaction and commits another under its id. The holder has no shard of that.
func TestCommitOfOtherBytes(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"))
		h.PrepareAt(1, 2, 3, 4)
		h.Caller = "other"
		h.PrepareAt(0)
		h.Caller = "hand"
		n.Applied(0, h.Commit())
		quiet(t, n, 0, 1)
	})
}
