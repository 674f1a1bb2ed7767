package extract

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/store"
)

// table is rows in memory, in the order of their keys. It has the two methods of a transaction that the lookups of
// package meta call, and returns its own bytes.
type table struct {
	store.Txn
	rows []store.Row
}

// search returns the index of the first row whose key is not less than key, and whether it is that key.
func (t *table) search(key []byte) (int, bool) {
	return slices.BinarySearchFunc(t.rows, key, func(r store.Row, key []byte) int { return bytes.Compare(r.Key, key) })
}

// Get implements store.Txn.
func (t *table) Get(key []byte) ([]byte, error) {
	i, found := t.search(key)
	if !found {
		return nil, store.ErrNotFound
	}
	return t.rows[i].Value, nil
}

// Scan implements store.Txn. It ignores Page.Bytes, since the rows are in memory already.
func (t *table) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	first, _ := t.search(prefix)
	from, _ := t.search(page.From)
	after, found := t.search(page.After)
	if found {
		after++
	}
	rows := t.rows[max(first, from, after):]
	for i, r := range rows {
		if !bytes.HasPrefix(r.Key, prefix) {
			return rows[:i], false, nil
		}
		if page.Limit > 0 && i == page.Limit {
			return rows[:i], true, nil
		}
	}
	return rows, false, nil
}
