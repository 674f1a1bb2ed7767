package sealed

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/rowcache"
)

// pending returns the value of a key if the transaction or a queued commit has set or deleted it.
func (t *txn) pending(key []byte) (value []byte, ok bool) {
	if value, ok := t.writes[string(key)]; ok {
		return value, true
	}
	for _, c := range slices.Backward(t.queued) {
		if value, ok := c.writes[string(key)]; ok {
			return value, true
		}
	}
	return nil, false
}

// lookup is like pending, but also looks in the row cache.
func (t *txn) lookup(key []byte) (value []byte, ok bool) {
	if value, ok := t.pending(key); ok || !t.usesCache() {
		return value, ok
	}
	return t.s.cache.Get(key, t.revision)
}

// usesCache reports whether the row cache may answer a read. A reader must have checked the head, and must not be ahead
// of the cache. A reader that has scanned reads only the database, so that a verification sees what is really there.
func (t *txn) usesCache() bool {
	switch {
	case t.s.opt.Uncached:
		return false
	case t.mode != store.ReadOnly:
		return true
	}
	return t.checked && !t.scans && t.revision <= t.s.head.Load().Commit
}

// addToCache adds a value that was read from the database to the row cache.
func (t *txn) addToCache(key, value []byte) {
	at := t.revision
	if t.mode != store.ReadOnly {
		at = t.s.head.Load().Commit // No queued commit has the key, so the value stays valid however many of them are written.
	}
	if len(value) <= rowcache.MaxValue && !t.s.opt.Uncached {
		t.s.cache.Add(key, bytes.Clone(value), at)
	}
}

// load returns the sealed row of a key in the database. Its value is nil if there is none.
func (t *txn) load(key []byte) (row store.Row, err error) {
	row.Key = t.s.sealer.key(key)
	loaded := false
	if t.snapshot == nil && !t.needsPin() {
		row.Value, loaded, err = t.readNewest(row.Key)
	}
	if err == nil && !loaded {
		err = t.runOnSnapshot(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
			row.Value, err = snapshot.Get(ctx, row.Key)
			return err
		})
	}
	t.noteExistence(key, row.Value != nil)
	return row, err
}

func (t *txn) noteExistence(key []byte, exists bool) {
	if t.existed != nil && len(t.existed) < driver.MaxRows {
		t.existed[string(key)] = exists
	}
}

func (t *txn) exists(key []byte) (bool, error) {
	if value, ok := t.lookup(key); ok {
		return value != nil, nil
	}
	if exists, ok := t.existed[string(key)]; ok {
		return exists, nil
	}
	row, err := t.load(key)
	return row.Value != nil, err
}

func (t *txn) Get(key []byte) ([]byte, error) {
	if err := store.CheckKey(key, store.MaxKey); err != nil {
		return nil, err
	}
	if err := t.enter(false); err != nil {
		return nil, err
	}
	defer t.leave()
	if value, ok := t.lookup(key); ok {
		if value == nil {
			return nil, store.ErrNotFound
		}
		return bytes.Clone(value), nil
	}
	row, err := t.load(key)
	if err != nil {
		return nil, err
	}
	if row.Value == nil {
		t.addToCache(key, nil)
		return nil, store.ErrNotFound
	}
	row, err = t.s.sealer.open(row)
	if err == nil {
		t.addToCache(key, row.Value)
	}
	return row.Value, err
}

// Verify decrypts every row.
func (t *txn) Verify() error {
	err := store.Scan(t, nil, func(store.Row) error { return nil })
	if errors.Is(err, store.ErrCorrupt) {
		return t.s.fail(err)
	}
	return err
}
