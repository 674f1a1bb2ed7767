package core

import (
	"github.com/dsvault/dsv/internal/store"
)

// DeletePrefix removes all rows whose keys have the prefix.
func DeletePrefix(tx store.Txn, prefix string) error {
	return store.Scan(tx, []byte(prefix), func(row store.Row) error { _, err := tx.Delete(row.Key); return err })
}
