package replica_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// dying is a store whose disk fails: what is committed then is visible, and
// nobody knows whether it lasts.
type dying struct {
	store.Store
	broken atomic.Bool // the next sync fails
	failed atomic.Bool // one has failed
	gone   func() bool // if set, no transaction begins while this is true
}

var errDisk = fmt.Errorf("%w: %w", store.ErrFailed, syscall.EIO)

func (s *dying) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	if s.failed.Load() || s.gone != nil && s.gone() {
		return nil, errDisk
	}
	tx, err := s.Store.Begin(ctx, m)
	return &dyingTxn{tx, s}, err
}

type dyingTxn struct {
	store.Txn
	s *dying
}

func (t *dyingTxn) Commit() error {
	if !t.s.broken.Load() {
		return t.Txn.Commit()
	}
	t.s.failed.Store(true)
	return errors.Join(t.Txn.CommitNoSync(), errDisk)
}

// A shard that may not have reached the disk is never acknowledged, also not when
// it is staged again. The node stops, so that somebody looks at its disk.
func TestFailedDiskIsNeverAcknowledged(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		n.Stop()
		s := &dying{Store: n.Store}
		n.Store = s
		n.Start()
		n.Ready()
		s.broken.Store(true)
		h := c.Begin("app", create("K", "v"))
		for range 3 {
			if _, err := n.Holder.Prepare(t.Context(), h.PrepareRequest(0)); !errors.Is(err, store.ErrFailed) {
				t.Errorf("staged on a disk that failed: %v", err)
			}
		}
		if err := n.Rep.Database.View(func(store.Txn) error { return store.ErrFailed }); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("a client asks no other node after: %v", err)
		}
		<-n.Rep.Lifecycle.Failed()
		if !errors.Is(n.Rep.Lifecycle.Err(), syscall.EIO) {
			t.Errorf("it stopped because of: %v", n.Rep.Lifecycle.Err())
		}
	})
}

// The disk fails just after a revocation was applied. The answer is neither "no effect" nor, for an id that no token had, "revoked".
func TestADiskFailsAfterASetting(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var before atomic.Uint64
		n := c.Nodes[0]
		n.Stop()
		n.Store = &dying{Store: n.Store, gone: func() bool { return before.Load() > 0 && n.Rep.Partitions.Tokens().Revision() > before.Load() }}
		n.Start()
		n.Ready()
		before.Store(n.Rep.Partitions.Tokens().Revision())
		_, err := n.Gateway.Access.PutSetting(t.Context(), auth.ToAPISetting(c.Signed(auth.Revocation(auth.NewToken().ID)).GetSetting()))
		if dsv.KindOf(err) != dsv.KindUnknownOutcome {
			t.Error(err)
		}
	})
}

// A node whose disk hangs accepts no PREPARE. It leaves the load balancer only if others still take writes, once they
// have had time to notice.
func TestADiskThatHangsAlone(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var hangs atomic.Bool
		n := c.Nodes[0]
		n.Stop()
		rc := n.Config()
		rc.DiskStalled = hangs.Load
		c.Must(n.Open(rc))
		n.Ready()
		hangs.Store(true)
		if _, err := n.Holder.Prepare(t.Context(), c.Begin("app", create("K", "v")).PrepareRequest(0)); err == nil || !n.Rep.Health.Has(health.StallsWrites) {
			t.Errorf("it takes writes: %v", err)
		}
		for i, step := range []struct{ stalled, alone bool }{{false, false}, {true, false}, {false, true}} {
			said := &wire.Info{Stalled: step.stalled}
			if n.ObserveInfo(said, said, said, said); n.Rep.Health.Has(health.DiskHangsAlone) != step.alone {
				t.Errorf("step %d: it hangs alone: %v", i, !step.alone)
			}
		}
	})
}
