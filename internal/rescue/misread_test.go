package rescue_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

// misreading is a store whose first page of shards is wrong, without an error. So it is with a sector that is wrong for a moment.
type misreading struct {
	store.Store
	spoil func([]store.Row) []store.Row
}

type misreadingTxn struct {
	store.Txn
	in *misreading
}

func (m *misreading) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	tx, err := m.Store.Begin(ctx, mode)
	return misreadingTxn{tx, m}, err
}

func (tx misreadingTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	rows, more, err := tx.Txn.Scan(prefix, page)
	if tx.in.spoil != nil && len(rows) > 1 && bytes.HasPrefix(rows[0].Key, []byte("rs")) {
		rows, tx.in.spoil = tx.in.spoil(rows), nil
	}
	return rows, more, err
}

func TestAMisreadSpoilsNoBackup(t *testing.T) {
	st, _, _ := twoBackups(t)
	conf, _ := alone(t)
	for name, spoil := range map[string]func([]store.Row) []store.Row{
		"nothing":      nil,
		"a lost row":   func(rows []store.Row) []store.Row { return rows[1:] },
		"an older row": func(rows []store.Row) []store.Row { rows[0].Value[0]++; return rows },
	} {
		s := sourceOf(&misreading{st, spoil}, conf)
		var b bytes.Buffer
		if sent, read := s.SendBackup(&b), check(&b); (sent == nil) != (spoil == nil) || (read == nil) != (spoil == nil) {
			t.Errorf("%s: the node says %v, and the reader %v", name, sent, read)
		}
	}
}
