package drivers_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/storetest"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// distant counts the gets of a database, and can hold their answers back.
type distant struct {
	driver.DB
	gets    atomic.Int64
	delayed atomic.Int64 // so many of the next answers wait until arrive is closed
	arrive  chan struct{}
}

func (d *distant) Get(ctx context.Context, keys [][]byte) ([]store.Row, error) {
	d.gets.Add(1)
	rows, err := d.DB.Get(ctx, keys)
	if d.delayed.Add(-1) >= 0 {
		<-d.arrive
	}
	return rows, err
}

// openDistant returns a store with the row k, and with an open reader, whose snapshot the next readers share.
func openDistant(t *testing.T) (*sealed.Store, *distant, *site) {
	at := newSite(t, servers.New(t, "sqlite", ""))
	db := &distant{DB: at.connect(t), arrive: make(chan struct{})}
	st, err := sealed.Open(t.Context(), db, at.opt)
	must(t, err)
	t.Cleanup(func() { _ = st.Close() })
	must(t, put(st, "k", "v"))
	storetest.Begin(t, st, store.ReadOnly)
	return st, db, at
}

// beginSlowRead starts a read whose answer is held back, and returns where its outcome will be.
func beginSlowRead(st store.Store, db *distant) <-chan error {
	db.delayed.Store(1)
	outcome := make(chan error, 1)
	go func() { outcome <- has(st, "k", "v") }()
	synctest.Wait()
	return outcome
}

func TestReadersShareRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, db, _ := openDistant(t)
		slow := beginSlowRead(st, db)
		var readers sync.WaitGroup
		for i := range driver.MaxGets + 1 {
			key, want := "k", error(nil)
			if i%2 == 1 {
				key, want = fmt.Sprint("missing", i), store.ErrNotFound
			}
			readers.Go(func() {
				if err := has(st, key, "v"); !errors.Is(err, want) {
					t.Errorf("%s: error %v, want %v", key, err, want)
				}
			})
		}
		readers.Wait() // They do not wait for the answer that hangs.
		close(db.arrive)
		must(t, <-slow)
		storetest.Same(t, "requests", db.gets.Load(), int64(3))
	})
}

func TestReaderTakesNoCheckFromBeforeItBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, db, at := openDistant(t)
		slow := beginSlowRead(st, db)
		at.open(t)
		late := make(chan error)
		go func() { late <- has(st, "k", "v") }()
		synctest.Wait()
		close(db.arrive)
		wantErr(t, <-late, sealed.ErrFenced)
		<-slow
	})
}

func TestReaderAheadOfTheAcknowledgementSeesTheWholeCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan error, 1)
		st := openFaulty(t, func(commit func() error) error { return errors.Join(commit(), <-answers) })
		answers <- nil
		must(t, put(st, "k", "old"))
		outcome := make(chan error)
		go func() { outcome <- put(st, "k", "new") }()
		synctest.Wait()
		err := has(st, "k", "new")
		close(answers)
		must(t, errors.Join(err, <-outcome))
	})
}

func testOvertakenReaders(t *testing.T, at *site) {
	st := at.open(t)
	storetest.Put(t, st, "k", "old")
	var readers []store.Txn
	for range 3 {
		readers = append(readers, storetest.Begin(t, st, store.ReadOnly))
	}
	storetest.Put(t, st, "k", "new", "later", "new")
	must(t, has(st, "k", "new"))
	for _, tx := range readers {
		storetest.Same(t, "a changed row", storetest.GetIn(t, tx, "k"), "old")
		storetest.Same(t, "a later row", storetest.GetIn(t, tx, "later"), "-")
		n, err := tx.Count(nil)
		must(t, errors.Join(err, tx.Abort()))
		storetest.Same(t, "rows", n, 1)
	}
}

func testConflictWritesNothing(t *testing.T, at *site) {
	st := at.open(t)
	storetest.Put(t, st, "changed", "v", "deleted", "v")
	_, before := at.rows(t)
	writes := []store.Row{{Key: before[0].Key, Value: []byte("x")}, {Key: before[1].Key}}
	wantErr(t, at.connect(t).Commit(t.Context(), []byte("another"), []byte("next"), writes), driver.ErrConflict)
	_, after := at.rows(t)
	storetest.Same(t, "rows", after, before)
}
