package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// hooked is a store that lets a test step in between: once behind the beginning
// of the next snapshot, once behind that of the next transaction that must go on
// with a full disk, as applying does, and once before the end of the next commit.
// It counts the rows that scans return.
type hooked struct {
	store.Store
	view, reserve, commit atomic.Pointer[func()]
	full                  atomic.Bool // no commit has room
	scanned               atomic.Int64
}

func once(at *atomic.Pointer[func()], f func()) { at.Store(&f) }

func call(at *atomic.Pointer[func()]) {
	if f := at.Swap(nil); f != nil {
		(*f)()
	}
}

func (h *hooked) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := h.Store.Begin(ctx, m)
	switch m {
	case store.ReadOnly:
		call(&h.view)
	case store.ReadWriteReserve:
		call(&h.reserve)
	}
	return &hookedTxn{tx, h}, err
}

type hookedTxn struct {
	store.Txn
	h *hooked
}

func (t *hookedTxn) Commit() error {
	call(&t.h.commit)
	return t.Txn.Commit()
}

func (t *hookedTxn) CommitNoSync() error {
	if t.h.full.Load() {
		return errors.Join(store.ErrDiskFull, t.Txn.Abort())
	}
	return t.Txn.CommitNoSync()
}

func (t *hookedTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	items, more, err := t.Txn.Scan(prefix, page)
	t.h.scanned.Add(int64(len(items)))
	return items, more, err
}

// hook restarts a node on a store with hooks. It waits until the node has loaded its caches, so that the hooks and
// counters see only what the test causes.
func hook(n *core.Node) *hooked {
	n.Stop()
	h := &hooked{Store: n.Store}
	n.Store = h
	n.Start()
	n.Ready()
	synctest.Wait()
	return h
}

// M11: a holder that applies a COMMIT between looking at what is staged and
// looking at what is decided names the transaction all the same.
func TestAnswerIsNotTorn(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[1]
		st := hook(n)
		n.Applied(0, c.Begin("app", create("K", "v")).PrepareAndCommit())
		h := c.Begin("app", update("K", "w"))
		h.PrepareAt(0, 1, 2, 3, 4)
		c.CutLog(1)
		off := h.Commit() // from here on every answer has to name it
		once(&st.view, func() {
			c.HealLog(1)
			n.Applied(0, off)
		})
		a, err := h.Fetch(1, 0)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(a.Staged, h.Tx) && a.Decided < off {
			t.Errorf("neither staged nor decided: d = %d, COMMIT at %d", a.Decided, off)
		}
		if a.State != state.ShardGood {
			t.Errorf("its shard is %v", a.State)
		}
	})
}

// Whose caller leaves while rows are written: they count as what they are.
func TestCallerLeavesDuringTheWrite(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		st := hook(n)
		leave := func() context.Context {
			ctx, cancel := context.WithCancel(context.Background())
			once(&st.commit, cancel)
			return ctx
		}
		h := c.Begin("app", create("K", "v"))
		_, _ = n.Holder.Prepare(leave(), h.PrepareRequest(0))
		if s := n.Rep.Inspector.Stats(); s.Staged != 1 || s.Shards != 1 || s.StagedBytes <= 0 {
			t.Errorf("after a stage: %+v", s)
		}
		_ = n.Holder.Abort(leave(), core.Gateway, h.Tx)
		c.WaitSettled(time.Minute)
		quiet(t, n, 0, 0)

		h = c.Begin("app", create("K", "v"))
		h.PrepareAt(1, 2, 3, 4)
		n.Applied(0, h.Commit())
		quiet(t, n, 0, 1)
		_, _ = n.Holder.Prepare(leave(), h.PrepareRequest(0))
		quiet(t, n, 1, 0)
		change(c, n, func(tx store.Txn) error { return tx.Put(shardKey(h.Set(0)), []byte("x")) })
		_ = n.Rep.Repairs.NoteMissing(leave(), state.ShardRef{Path: core.Path("app", "K"), Version: 1})
		quiet(t, n, 1, 1)
	})
}

// A revocation is on the disk before anybody is told of it: a node that loses its power and
// starts without the log would take the token again.
func TestRevocationIsDurable(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		st := hook(c.Nodes[0])
		tokens := func(want int) {
			t.Helper()
			c.Eventually(time.Minute, func() error {
				if n := len(inspect.TokenIDs(c.Nodes[0].Rep.Partitions.Tokens())); n != want {
					return fmt.Errorf("%d tokens", n)
				}
				return nil
			})
		}
		_, id := c.Grant("gone", auth.Read, "")
		tokens(3) // and the first two
		var synced atomic.Bool
		once(&st.commit, func() { synced.Store(true) })
		c.RevokeToken(id)
		tokens(2)
		if !synced.Load() {
			t.Error("the token is revoked and the disk does not know it")
		}
	})
}

// noRoomForMissing is a store that has no room for the next notes of missing shards.
type noRoomForMissing struct {
	store.Store
	refuse atomic.Int64
}

func (h *noRoomForMissing) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := h.Store.Begin(ctx, m)
	return &noRoomForMissingTxn{tx, h}, err
}

type noRoomForMissingTxn struct {
	store.Txn
	h *noRoomForMissing
}

func (t *noRoomForMissingTxn) Put(key, value []byte) error {
	if bytes.HasPrefix(key, []byte("rh")) && t.h.refuse.Add(-1) >= 0 {
		return store.ErrDiskFull
	}
	return t.Txn.Put(key, value)
}

// A check of the shards that fails is retried. A node whose check has not ended does not say that it has all: another
// machine would be replaced then.
func TestFailedScrubIsRetried(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"))
		n.Applied(0, h.PrepareAndCommit())
		n.Crash()
		change(c, n, func(tx store.Txn) error {
			_, err := tx.Delete(shardKey(h.Set(0)))
			return err
		})
		st := &noRoomForMissing{Store: n.Store}
		st.refuse.Store(1)
		n.Store = st
		n.Start()
		n.Ready()
		c.Eventually(time.Minute, func() error {
			if n.Rep.Freshness.InSync() {
				t.Fatal("it says that it has all its shards")
			}
			if n.Rep.Inspector.Stats().Missing != 1 {
				return errors.New("the lost shard is not noticed")
			}
			return nil
		})
	})
}
