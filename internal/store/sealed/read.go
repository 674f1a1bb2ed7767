package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/rowcache"
)

var errSnapshotLost = errors.New("it has lost the snapshot of this transaction")

// ask runs a request on the snapshot, and after an error on a new one. Any snapshot serves a writer, since all that
// can have changed is in t.queued. A reader needs one of the same revision.
//
// If ask fails, it ends the transaction: a caller that overlooks the error cannot commit what it has concluded.
func (t *txn) ask(request func(context.Context, driver.Snapshot) error) error {
	within := idleWithin
	if t.mode == store.ReadOnly {
		within = awayAfter
	}
	lost := false
	err := t.s.retry(within, func() error {
		if t.snapshot == nil {
			snapshot, found, err := t.s.snapshot()
			if err != nil {
				return err
			}
			t.snapshot = snapshot
			lost = t.mode == store.ReadOnly && found.Commit != t.revision
		}
		if lost {
			return nil
		}
		ctx, cancel := context.WithTimeout(t.s.life, readWithin)
		defer cancel()
		err := request(ctx, t.snapshot)
		if err != nil {
			t.closeSnapshot()
		}
		return err
	})
	switch {
	case lost:
		err = errAway(errSnapshotLost)
	case err == nil:
		return nil
	case t.mode != store.ReadOnly && errors.Is(err, store.ErrAway):
		err = fmt.Errorf("%w: %w", store.ErrExpired, err)
	}
	t.end(err)
	return err
}

// checkHead makes sure that the transaction has checked the head, also if it has read nothing from the database.
func (t *txn) checkHead() error {
	return t.ask(func(context.Context, driver.Snapshot) error { return nil })
}

// unwritten returns the value of a key if the transaction or a queued commit has set or deleted it.
func (t *txn) unwritten(key []byte) (value []byte, ok bool) {
	if value, ok := t.wrote[string(key)]; ok {
		return value, true
	}
	for _, c := range slices.Backward(t.queued) {
		if value, ok := c.wrote[string(key)]; ok {
			return value, true
		}
	}
	return nil, false
}

// known is unwritten, but for a writer it also looks among the recently used rows.
func (t *txn) known(key []byte) (value []byte, ok bool) {
	if value, ok := t.unwritten(key); ok || t.mode == store.ReadOnly {
		return value, ok
	}
	return t.s.recent.Get(key, t.revision)
}

// remember adds what the snapshot has to the recently used rows.
func (t *txn) remember(key, value []byte) {
	at := t.revision
	if t.mode != store.ReadOnly {
		at = t.s.head.Load().Commit // No queued commit has the key, so the value holds however many are written.
	}
	if len(value) <= rowcache.MaxValue {
		t.s.recent.Add(key, bytes.Clone(value), at)
	}
}

// load returns the sealed row of a key in the snapshot. Its value is nil if there is none.
func (t *txn) load(key []byte) (store.Row, error) {
	row := store.Row{Key: t.s.sealer.key(key)}
	err := t.ask(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
		row.Value, err = snapshot.Get(ctx, row.Key)
		return err
	})
	t.noteExistence(key, row.Value != nil)
	return row, err
}

func (t *txn) noteExistence(key []byte, exists bool) {
	if t.existed != nil && len(t.existed) < driver.MaxRows {
		t.existed[string(key)] = exists
	}
}

func (t *txn) exists(key []byte) (bool, error) {
	if value, ok := t.known(key); ok {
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
	if value, ok := t.known(key); ok {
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
		t.remember(key, nil)
		return nil, store.ErrNotFound
	}
	row, err = t.s.sealer.open(row)
	if err == nil {
		t.remember(key, row.Value)
	}
	return row.Value, err
}

// Verify opens every row.
func (t *txn) Verify() error {
	err := store.Scan(t, nil, func(store.Row) error { return nil })
	if errors.Is(err, store.ErrCorrupt) {
		return t.s.fail(err)
	}
	return err
}
