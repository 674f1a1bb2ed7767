package sealed

import (
	"context"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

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
	err = t.ask(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
		rows, err = snapshot.Scan(ctx, from, to, store.PageRows)
		return err
	})
	for i := range rows {
		rows[i].Value = nil
	}
	return rows, err
}
