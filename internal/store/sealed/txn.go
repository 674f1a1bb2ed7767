package sealed

import (
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// txn implements store.Txn. A read looks at its own writes first, then at the queued commits, and then at the database.
type txn struct {
	s        *Store
	mode     store.Mode
	revision uint64
	release  func()      // admits the next transaction; nil for a reader that has opened no snapshot
	timer    *time.Timer // expires a writer, or frees a reader's snapshot slot
	detach   func() bool // unregisters the transaction from the store's context

	mu       sync.Mutex // needed because other goroutines can end the transaction
	ended    error
	checked  bool // whether a request sent after the transaction began has returned a valid head
	scans    bool
	snapshot driver.Snapshot // nil while there is none
	window   window          // the rows that were fetched last
	rowSize  int             // the mean size of the rows that were scanned last

	// Only a read-only transaction has these.
	pin       *pin // nil once the transaction has had a snapshot of its own
	overtaken bool // whether the database has shown another revision

	// Only a writable transaction has these.
	queued  []*commit
	writes  map[string][]byte // a nil value marks a deletion
	existed map[string]bool   // which keys earlier reads have found in the database; it saves Delete a round trip
	size    int               // of wrote, once it is sealed
	puts    bool
}

// enter begins one operation. Unless it returns an error, the caller must call leave.
func (t *txn) enter(writes bool) error {
	t.mu.Lock()
	if err := t.s.Err(); err != nil {
		t.end(err)
	}
	err := t.ended
	if err == nil && writes && t.mode == store.ReadOnly {
		err = store.ErrReadOnly
	}
	if err != nil {
		t.mu.Unlock()
	}
	return err
}

func (t *txn) leave() {
	if t.ended == nil && t.mode != store.ReadOnly {
		t.timer.Reset(idleTimeout)
	}
	t.mu.Unlock()
}

// end ends the transaction, unless it has ended. Later operations return reason. The caller holds t.mu.
func (t *txn) end(reason error) {
	if t.ended != nil {
		return
	}
	t.ended = reason
	t.detach()
	t.closeSnapshot()
	t.releasePin()
	if t.release != nil {
		t.timer.Stop()
		t.release()
	}
}

func (t *txn) Revision() uint64 { return t.revision }

func (t *txn) Abort() error { return t.abort(store.ErrEnded) }

func (t *txn) abort(reason error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended != nil {
		return store.ErrEnded
	}
	t.end(reason)
	return nil
}

func (t *txn) Put(key, value []byte) error {
	if err := store.CheckRow(key, value, store.MaxPortableKey); err != nil {
		return err
	}
	if err := t.enter(true); err != nil {
		return err
	}
	defer t.leave()
	return t.write(key, append([]byte{}, value...))
}

// write sets a key, or deletes it if the value is nil. It keeps the value.
func (t *txn) write(key, value []byte) error {
	earlier, again := t.writes[string(key)]
	size := t.size + len(value) - len(earlier)
	rows := len(t.writes)
	if !again {
		size += len(key) + t.s.sealer.overhead()
		rows++
	}
	if rows > driver.MaxRows || size > driver.MaxBytes {
		return store.ErrTxnTooBig
	}
	t.writes[string(key)] = value
	t.size = size
	t.puts = t.puts || value != nil
	return nil
}

func (t *txn) Delete(key []byte) (int, error) {
	if err := store.CheckKey(key, store.MaxKey); err != nil {
		return 0, err
	}
	if err := t.enter(true); err != nil {
		return 0, err
	}
	defer t.leave()
	exists, err := t.exists(key)
	if err != nil || !exists {
		return 0, err
	}
	return 1, t.write(key, nil)
}

func (t *txn) DeletePrefix(prefix []byte) (int, error) {
	if err := t.enter(true); err != nil {
		return 0, err
	}
	t.leave()
	return store.DeleteEach(t, prefix)
}

func (t *txn) Commit() error { return t.commitWith(nil) }

func (t *txn) CommitNoSync() error { return t.Commit() }

// commitWith commits, and also writes raw rows of the database that are not rows of the store.
func (t *txn) commitWith(rows []store.Row) error {
	newest, err := t.enqueue(rows)
	if err != nil || newest == nil {
		return err
	}
	return newest.wait()
}

// enqueue ends the transaction. It returns the newest queued commit that the transaction made or saw, or nil.
func (t *txn) enqueue(rows []store.Row) (*commit, error) {
	if err := t.enter(false); err != nil {
		return nil, err
	}
	defer t.leave()
	defer t.end(store.ErrEnded)
	for key, value := range t.writes {
		rows = append(rows, t.s.sealer.seal([]byte(key), value))
	}
	needsRoom := t.mode == store.ReadWrite && t.puts && t.s.opt.HasRoom != nil
	switch {
	case len(rows) == 0 && len(t.queued) == 0:
		return nil, t.checkHead()
	case len(rows) == 0:
		return t.queued[len(t.queued)-1], nil
	case t.s.Gone():
		return nil, store.ErrGone
	case needsRoom && !t.s.opt.HasRoom():
		return nil, store.ErrDiskFull
	}
	c := &commit{revision: t.revision + 1, writes: t.writes, rows: rows}
	return c, t.s.queue.add(c, t.queued)
}
