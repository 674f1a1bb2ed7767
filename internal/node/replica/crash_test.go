package replica_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// fading is a store that takes only so many more commits, as if the power went after the last.
type fading struct {
	store.Store
	left atomic.Int64
}

func (s *fading) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	if err != nil || m == store.ReadOnly {
		return tx, err
	}
	return fadingTxn{tx, s}, nil
}

type fadingTxn struct {
	store.Txn
	s *fading
}

func (t fadingTxn) Commit() error       { return t.commit(t.Txn.Commit) }
func (t fadingTxn) CommitNoSync() error { return t.commit(t.Txn.CommitNoSync) }

func (t fadingTxn) commit(f func() error) error {
	if t.s.left.Add(-1) < 0 {
		return errors.Join(errDisk, t.Abort())
	}
	return f()
}

// After whichever transaction of its store a node crashes while it applies writes, it starts again and reaches the
// state of the others: the offset is stored together with the effect.
func TestCrashAfterEachCommit(t *testing.T) {
	const plenty = 1 << 40
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		n.Stop()
		s := &fading{Store: n.Store}
		s.left.Store(plenty)
		n.Store = s
		n.Start()
		n.Ready()
		for commits := range int64(4) {
			c.WaitSettled(time.Minute)
			s.left.Store(commits)
			for i := range commits + 1 {
				c.Begin("app", create(fmt.Sprintf("K%d_%d", commits, i), "v")).PrepareAt(0, 1, 2, 3).Commit()
				time.Sleep(time.Second) // so that each is applied alone
			}
			if !errors.Is(n.Rep.Lifecycle.Err(), store.ErrFailed) {
				t.Fatalf("the node went on after %d commits: %v", commits, n.Rep.Lifecycle.Err())
			}
			n.Crash()
			s.left.Store(plenty)
			if err := n.Open(n.Config()); err != nil {
				t.Fatalf("no start after %d commits: %v", commits, err)
			}
			n.Ready()
		}
		end := c.AppendBarrier(0)
		n.Applied(0, end)
		c.Nodes[0].Applied(0, end)
		if own, other := n.Rep.Partitions.Head(0), c.Nodes[0].Rep.Partitions.Head(0); own != other {
			t.Errorf("it has the state %+v, and another node %+v", own, other)
		}
	})
}
