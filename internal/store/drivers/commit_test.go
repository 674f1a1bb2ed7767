package drivers_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// These tests need a fault at an exact moment, so they put it between package sealed and SQLite.

// faulty passes each commit with rows to a function, which decides whether it happens and what its answer is.
type faulty struct {
	driver.DB
	around func(commit func() error) error
}

func (f faulty) Commit(ctx context.Context, old, head []byte, rows []store.Row) error {
	commit := func() error { return f.DB.Commit(ctx, old, head, rows) }
	if rows == nil {
		return commit()
	}
	return f.around(commit)
}

func openFaulty(t *testing.T, around func(commit func() error) error) *sealed.Store {
	at := newSite(t, servers.New(t, "sqlite", ""))
	st, err := sealed.Open(t.Context(), faulty{DB: at.connect(t), around: around}, at.opt)
	must(t, err)
	t.Cleanup(func() { _ = st.Close() })
	return st
}

func TestCommitsCountOnceWhateverIsLost(t *testing.T) {
	var calls atomic.Int64
	st := openFaulty(t, func(commit func() error) error {
		switch calls.Add(1) % 4 {
		case 0:
			return errors.New("the request is lost")
		case 1:
			return errors.Join(commit(), errors.New("the answer is lost"))
		case 2:
			return errors.Join(commit(), store.ErrDiskFull) // etcd does this with the write that exceeds its quota.
		}
		return store.ErrDiskFull
	})
	underLoad(t, st, func() {})
}

func TestRefusedCommitTakesItsFollowersAlong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan error)
		st := openFaulty(t, func(commit func() error) error {
			if err := <-answers; err != nil {
				return err
			}
			return commit()
		})
		outcomes := make(chan error)
		for _, key := range []string{"sent", "queued"} {
			go func() { outcomes <- put(st, key, "v") }()
			synctest.Wait()
		}
		open, err := st.Begin(t.Context(), store.ReadWrite)
		must(t, err)
		value, err := open.Get([]byte("sent"))
		must(t, err)
		must(t, open.Put([]byte("copied"), value))
		wantErr(t, has(st, "sent", "v"), store.ErrNotFound)
		time.Sleep(4 * time.Second)
		if !st.Stalled() {
			t.Error("a commit waits, and the store does not say so")
		}

		answers <- store.ErrDiskFull
		close(answers)
		wantErr(t, <-outcomes, store.ErrDiskFull)
		wantErr(t, <-outcomes, store.ErrDiskFull)
		wantErr(t, open.Commit(), store.ErrDiskFull)
		must(t, put(st, "later", "v"))
		for _, key := range []string{"sent", "queued", "copied"} {
			wantErr(t, has(st, key, "v"), store.ErrNotFound)
		}
	})
}

func TestDroppedTransactionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := servers.Open(t, "sqlite")
		dropped, err := st.Begin(t.Context(), store.ReadWrite)
		must(t, err)
		must(t, dropped.Put([]byte("k"), []byte("dropped")))
		must(t, put(st, "k", "next"))
		wantErr(t, dropped.Commit(), store.ErrExpired)
		must(t, has(st, "k", "next"))
	})
}
