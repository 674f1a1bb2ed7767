package replica_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/core"
)

// dying is a store whose disk fails: what is committed then is visible, and
// nobody knows whether it lasts.
type dying struct {
	store.Store
	broken atomic.Bool // the next sync fails
	failed atomic.Bool // one has failed
}

var errDisk = fmt.Errorf("%w: %w", store.ErrFailed, syscall.EIO)

func (s *dying) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	if s.failed.Load() {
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
			if _, err := n.Rep.Stage(t.Context(), h.StageRequest(0)); !errors.Is(err, store.ErrFailed) {
				t.Errorf("staged on a disk that failed: %v", err)
			}
		}
		<-n.Rep.Failed()
		if !errors.Is(n.Rep.Err(), syscall.EIO) {
			t.Errorf("it stopped because of: %v", n.Rep.Err())
		}
	})
}

// A disk that hangs gives no error. The node must say so, and not blame the log.
func TestADiskThatHangsIsNamed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		st := hook(n)
		c.Settled(time.Minute)
		once(&st.reserve, func() { time.Sleep(20 * time.Second) })
		h := c.Begin("app", create("K", "v"))
		h.Stage(1, 2, 3, 4)
		off := h.Commit()
		time.Sleep(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Rep.Barrier(ctx, 0); !strings.Contains(fmt.Sprint(err), "disk hangs") || !n.Rep.Stalled() {
			t.Errorf("the node says %v", err)
		}
		if n.Rep.Hangs() {
			t.Error("it would leave the load balancer, though it does not know whether all disks hang")
		}
		time.Sleep(15 * time.Second)
		if n.Applied(0, off); n.Rep.Stuck() != nil {
			t.Errorf("the disk works again: %v", n.Rep.Stuck())
		}
	})
}
