package datastore

import (
	"context"

	"github.com/dsvault/dsv/internal/store"
)

// Cancelable returns tx with scans that fail once ctx has ended, so that a scan of many rows can be stopped.
func Cancelable(ctx context.Context, tx store.Txn) store.Txn { return cancelable{tx, ctx} }

type cancelable struct {
	store.Txn
	ctx context.Context
}

func (c cancelable) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if err := c.ctx.Err(); err != nil {
		return nil, false, err
	}
	return c.Txn.Scan(prefix, page)
}
