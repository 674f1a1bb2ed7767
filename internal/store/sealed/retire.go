package sealed

import (
	"context"
	"errors"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// ErrOtherKey means that the namespace has rows, but none under the given encryption key.
var ErrOtherKey = errors.New("store: the rows in the database are under another root key")

// checkKey reports whether there is no row under the store's key. It refuses a store that would replace another by
// accident: its node would replace the files that open the other's rows, and later drop those.
func (s *Store) checkKey(ctx context.Context, snapshot driver.Snapshot) (empty bool, err error) {
	own, err := hasRows(ctx, snapshot, s.sealer.prefix)
	if err != nil || own || s.opt.Rotating {
		return !own, err
	}
	others, err := hasRows(ctx, snapshot, []byte(rowsPrefix))
	if others {
		return true, ErrOtherKey
	}
	return true, err
}

func hasRows(ctx context.Context, snapshot driver.Snapshot, prefix []byte) (bool, error) {
	rows, err := snapshot.Scan(ctx, prefix, prefixEnd(prefix), 1)
	return len(rows) > 0, err
}

// DropOtherKeys deletes the rows that are sealed under other encryption keys, in many small commits.
func (s *Store) DropOtherKeys(ctx context.Context) error {
	all := []byte(rowsPrefix)
	if err := s.dropRange(ctx, all, s.sealer.prefix); err != nil {
		return err
	}
	return s.dropRange(ctx, prefixEnd(s.sealer.prefix), prefixEnd(all))
}

func (s *Store) dropRange(ctx context.Context, from, to []byte) error {
	for ctx.Err() == nil {
		t, err := s.begin(ctx, store.ReadWriteReserve)
		if err != nil {
			return err
		}
		rows, err := t.deletions(from, to)
		if err == nil {
			err = t.commitWith(rows)
		}
		if err != nil || len(rows) == 0 {
			return err
		}
		from = rows[len(rows)-1].Key
	}
	return ctx.Err()
}

// deletions returns the first rows in a range of the database, without values. An error ends the transaction.
func (t *txn) deletions(from, to []byte) (rows []store.Row, err error) {
	if err := t.enter(true); err != nil {
		return nil, err
	}
	defer t.leave()
	err = t.runOnSnapshot(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
		rows, err = snapshot.Scan(ctx, from, to, store.PageRows)
		return err
	})
	for i := range rows {
		rows[i].Value = nil
	}
	return rows, err
}
