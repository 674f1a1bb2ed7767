package badger

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/store"
)

// writeTimeout is how long a writable transaction may stay open, during which it blocks all other writers.
const writeTimeout = 30 * time.Second

// txn implements store.Txn on a transaction of Badger.
type txn struct {
	s        *Store
	mode     store.Mode
	revision uint64 // the newest commit that it sees

	// Only a writable transaction has these two.
	expiry        *time.Timer
	endStallWatch func()

	mu     sync.Mutex // needed because expiry ends the transaction from another goroutine
	badger *badgerdb.Txn
	ended  error             // why the transaction can no longer be used
	writes map[string][]byte // a nil value marks a deleted key
	puts   bool              // whether any write is not a deletion
	size   int64             // bytes of keys and values written
	freed  int64             // bytes of keys and values deleted
}

// enter begins one operation. Until leave is called, the store stays open and the transaction does not
// expire. If enter returns an error, the caller must not call leave.
func (t *txn) enter(writes bool) error {
	t.mu.Lock()
	t.s.open.RLock()
	err := t.ended
	switch {
	case err != nil:
		// The transaction has ended before.
	case t.s.ctx.Err() != nil:
		err = store.ErrClosed
		t.end(err)
	case writes && t.mode == store.ReadOnly:
		err = store.ErrReadOnly
	default:
		return nil
	}
	t.leave()
	return err
}

func (t *txn) leave() {
	t.s.open.RUnlock()
	t.mu.Unlock()
}

// end ends the transaction and admits the next writer. Later operations return reason. The caller holds t.mu.
func (t *txn) end(reason error) {
	t.ended = reason
	if t.badger != nil {
		t.badger.Discard()
	}
	t.s.snapshots.end(t.revision)
	if t.mode != store.ReadOnly {
		t.expiry.Stop()
		t.endStallWatch()
		<-t.s.writer
	}
}

func (t *txn) Revision() uint64 { return t.revision }

func (t *txn) Abort() error { return t.abort(store.ErrEnded) }

// abort ends the transaction without a commit. It returns ErrEnded if the transaction has ended before.
func (t *txn) abort(reason error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended != nil {
		return store.ErrEnded
	}
	t.end(reason)
	return nil
}

func (t *txn) Get(key []byte) ([]byte, error) {
	if err := t.enter(false); err != nil {
		return nil, err
	}
	defer t.leave()
	return t.get(key)
}

// get looks in the writes of the transaction, then in the cache, and then in Badger.
func (t *txn) get(key []byte) ([]byte, error) {
	if err := store.CheckKey(key, store.MaxKey); err != nil {
		return nil, err
	}
	value, known := t.writes[string(key)]
	if !known {
		value, known = t.s.cache.Get(key, t.revision)
	}
	if !known {
		var err error
		value, err = t.load(key)
		if err != nil {
			return nil, err
		}
		t.s.cache.Add(key, value, t.revision)
	}
	if value == nil {
		return nil, store.ErrNotFound
	}
	return append([]byte{}, value...), nil
}

// reader returns Badger's transaction. A read-only one is begun lazily, since the cache answers most reads.
func (t *txn) reader() *badgerdb.Txn {
	if t.badger == nil {
		t.badger = t.s.db.NewTransactionAt(t.revision, false)
	}
	return t.badger
}

// load reads a value from Badger. It returns nil if the key does not exist.
func (t *txn) load(key []byte) (value []byte, err error) {
	err = t.s.read(func() error {
		value = nil
		item, err := t.reader().Get(key)
		if err != nil {
			return err
		}
		value, err = item.ValueCopy([]byte{})
		return err
	})
	return value, err
}

func (t *txn) Put(key, value []byte) error {
	hook.RowPut(key, value)
	if err := store.CheckRow(key, value, store.MaxKey); err != nil {
		return err
	}
	if err := t.enter(true); err != nil {
		return err
	}
	defer t.leave()
	return t.write(bytes.Clone(key), append([]byte{}, value...))
}

// write sets a key, or deletes it if the value is nil. Badger keeps both slices.
func (t *txn) write(key, value []byte) (err error) {
	if value == nil {
		err = t.badger.Delete(key)
	} else {
		err = t.badger.Set(key, value)
	}
	if errors.Is(err, badgerdb.ErrTxnTooBig) {
		return store.ErrTxnTooBig
	}
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	t.writes[string(key)] = value
	t.puts = t.puts || value != nil
	t.size += int64(len(key) + len(value))
	return nil
}

func (t *txn) Delete(key []byte) (int, error) {
	if err := t.enter(true); err != nil {
		return 0, err
	}
	defer t.leave()
	old, err := t.get(key)
	if errors.Is(err, store.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	t.freed += int64(len(key) + len(old))
	return 1, t.write(bytes.Clone(key), nil)
}

func (t *txn) DeletePrefix(prefix []byte) (int, error) {
	if err := t.enter(true); err != nil {
		return 0, err
	}
	t.leave()
	return store.DeleteEach(t, prefix)
}

func (t *txn) Count(prefix []byte) (n int, err error) {
	err = t.iterate(prefix, prefix, func(it *badgerdb.Iterator) error {
		for n = 0; it.Valid(); it.Next() {
			n++
		}
		return nil
	})
	return n, err
}

// iterate calls use with an iterator that is positioned at from. It may call use again (see Store.read),
// so use must reset its results.
func (t *txn) iterate(prefix, from []byte, use func(*badgerdb.Iterator) error) error {
	if err := t.enter(false); err != nil {
		return err
	}
	defer t.leave()
	return t.s.read(func() error {
		it := t.reader().NewIterator(badgerdb.IteratorOptions{Prefix: prefix})
		defer it.Close()
		it.Seek(from)
		return use(it)
	})
}

func (t *txn) Scan(prefix []byte, page store.Page) (rows []store.Row, more bool, err error) {
	err = t.iterate(prefix, page.Start(prefix), func(it *badgerdb.Iterator) error {
		rows = nil
		size := 0
		for ; it.Valid() && !page.Full(len(rows), size); it.Next() {
			value, err := it.Item().ValueCopy([]byte{})
			if err != nil {
				return err
			}
			rows = append(rows, store.Row{Key: it.Item().KeyCopy(nil), Value: value})
			size += len(value)
		}
		more = it.Valid()
		return nil
	})
	return rows, more, err
}

// Commit makes the writes visible, and then waits for a sync of Badger's write-ahead log.
func (t *txn) Commit() error {
	at, err := t.commit()
	if err != nil {
		return err
	}
	if hook.FailPoint(hook.BeforeSync, t.writes) {
		return t.s.fail(hook.ErrDropped)
	}
	return t.s.sync(at)
}

// CommitNoSync makes the writes visible, and only schedules a sync.
func (t *txn) CommitNoSync() error {
	_, err := t.commit()
	if err == nil {
		t.s.syncSoon()
	}
	return err
}

func (t *txn) checkSpace() error {
	var err error
	// Deletions free space only after a compaction, so they may use the reserve too.
	if t.mode == store.ReadWriteReserve || !t.puts {
		err = t.s.checkReserve(t.size)
	} else {
		err = t.s.space.check(t.size, t.s.opt.FreeFloor)
	}
	if err != nil || t.s.opt.FreeFloor == 0 {
		return err
	}
	return t.s.wal.allocateFor(int64(len(t.writes)), t.size)
}

// commit hands the writes to Badger and makes them visible, but not durable. It returns the number of the newest commit
// that the transaction made or saw.
func (t *txn) commit() (uint64, error) {
	if err := t.enter(false); err != nil {
		return 0, err
	}
	defer t.leave()
	defer t.end(store.ErrEnded)
	if len(t.writes) == 0 {
		return t.revision, nil
	}
	if err := t.checkSpace(); err != nil {
		return 0, err
	}
	if hook.FailPoint(hook.StoreCommit, t.writes) {
		return 0, t.s.fail(hook.ErrDropped)
	}
	at := t.revision + 1
	err := t.s.wal.beforeCommit(int64(len(t.writes)), t.size)
	if err == nil {
		err = t.badger.CommitAt(at, nil)
	}
	if errors.Is(err, badgerdb.ErrTxnTooBig) {
		return 0, store.ErrTxnTooBig
	}
	if err == nil {
		err = t.s.wal.afterCommit(int64(len(t.writes)), t.size)
	}
	if err != nil {
		return 0, t.s.fail(err)
	}
	t.s.churn.written.Add(t.size)
	t.s.churn.deleted.Add(t.freed)
	t.s.cache.Commit(t.writes, at)
	t.s.snapshots.publish(at, t.s.db)
	hook.StoreCommitted()
	t.s.feed.Publish(at, t.writes)
	return at, nil
}
