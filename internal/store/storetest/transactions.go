package storetest

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
)

func (b Backend) testLifeOfATransaction(t *testing.T) {
	s := b.open(t)
	for name, end := range map[string]func(store.Txn) error{"Commit": store.Txn.Commit, "CommitNoSync": store.Txn.CommitNoSync, "Abort": store.Txn.Abort} {
		Put(t, s, "k", "old")
		tx := Begin(t, s, store.ReadWrite)
		Must(t, tx.Put([]byte("k"), []byte("new")))
		Same(t, "own write", GetIn(t, tx, "k"), "new")
		Same(t, "others before the end", Get(t, s, "k"), "old")
		Must(t, end(tx))
		Same(t, "others after "+name, Get(t, s, "k"), map[bool]string{true: "old", false: "new"}[name == "Abort"])
		for method, err := range callAllMethods(tx) {
			if !errors.Is(err, store.ErrEnded) {
				t.Errorf("%s after %s: %v", method, name, err)
			}
		}
	}
	tx := Begin(t, s, store.ReadOnly)
	WantErr(t, tx.Put([]byte("k"), nil), store.ErrReadOnly)
	_, err := tx.Delete([]byte("k"))
	WantErr(t, err, store.ErrReadOnly)
	Must(t, tx.Commit())

	writer, reader := Begin(t, s, store.ReadWrite), Begin(t, s, store.ReadOnly)
	Must(t, writer.Put([]byte("k"), []byte("late")))
	Must(t, s.Close())
	Must(t, s.Close())
	WantErr(t, writer.Commit(), store.ErrClosed)
	_, err = reader.Get([]byte("k"))
	WantErr(t, err, store.ErrClosed)
	for _, mode := range []store.Mode{store.ReadOnly, store.ReadWrite} {
		_, err = s.Begin(t.Context(), mode)
		WantErr(t, err, store.ErrClosed)
	}
}

func callAllMethods(tx store.Txn) map[string]error {
	errs := map[string]error{}
	_, errs["Get"] = tx.Get([]byte("k"))
	errs["Put"] = tx.Put([]byte("k"), nil)
	_, _, errs["Scan"] = tx.Scan(nil, store.Page{})
	_, errs["Delete"] = tx.Delete([]byte("k"))
	_, errs["DeletePrefix"] = tx.DeletePrefix(nil)
	_, errs["Count"] = tx.Count(nil)
	errs["Commit"] = tx.Commit()
	errs["CommitNoSync"] = tx.CommitNoSync()
	errs["Abort"] = tx.Abort()
	return errs
}

// Transactions that write take turns: no update is lost, and what one read is
// still so when it commits.
func (b Backend) testNoLostUpdate(t *testing.T) {
	s := b.open(t)
	Put(t, s, "n", string(make([]byte, 8)))
	const workers, each = 8, 40
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for range each {
				tx, err := s.Begin(t.Context(), store.ReadWrite)
				if err != nil {
					t.Error(err)
					return
				}
				n, err := tx.Get([]byte("n"))
				if err != nil {
					t.Error(err)
				}
				err = errors.Join(tx.Put([]byte("n"), binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(n)+1)), tx.Commit())
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	Same(t, "increments", int(binary.BigEndian.Uint64([]byte(Get(t, s, "n")))), workers*each)
}

// A writer stops waiting for its turn when its context ends or the store is closed. Readers never wait.
func (b Backend) testWaitingForTheTurn(t *testing.T) {
	s := b.open(t)
	writer := Begin(t, s, store.ReadWrite)
	Same(t, "a reader beside a writer", Get(t, s, "k"), "-")
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := s.Begin(ctx, store.ReadWrite)
	WantErr(t, err, context.DeadlineExceeded)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := s.Begin(t.Context(), store.ReadWriteReserve); !errors.Is(err, store.ErrClosed) {
			t.Errorf("Begin of a store that closes: %v", err)
		}
	})
	Must(t, s.Close())
	wg.Wait()
	WantErr(t, writer.Commit(), store.ErrClosed)
}

// Each writer adds a row of its own while there are fewer than three, and otherwise removes the oldest.
func (b Backend) testNoWriteSkewOrPhantom(t *testing.T) {
	s := b.open(t)
	writeConcurrently(t, s, 10, func(tx store.Txn) error {
		n, countErr := tx.Count(nil)
		rows, _, scanErr := tx.Scan(nil, store.Page{})
		if err := errors.Join(countErr, scanErr); err != nil {
			return err
		}
		if n != len(rows) || n > 3 {
			t.Errorf("counted %d rows and scanned %d, want the same and at most 3", n, len(rows))
		}
		if len(rows) < 3 {
			return tx.Put(binary.BigEndian.AppendUint64(nil, tx.Revision()), nil)
		}
		_, err := tx.Delete(rows[0].Key)
		return err
	})()
	Same(t, "rows after an even number of commits", len(readAll(t, Begin(t, s, store.ReadOnly))), 2)
}
