package datastore

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/dsvault/dsv/internal/store"
)

// Index is the index of a [Type], for any type of item.
type Index interface {
	Name() string
	RepairIndex(ctx context.Context, st store.Store) (ids []string, err error)
}

// repairRows is about how many rows one transaction of a repair writes. Other writers wait for it.
const repairRows = 256

// RepairIndex adds the index rows that are missing, and removes those that no item has. It returns the sorted ids of
// the items whose index rows were wrong, also if it could not write. Items may be written meanwhile.
func (t *Type[T]) RepairIndex(ctx context.Context, st store.Store) (ids []string, err error) {
	var faults []indexFault
	err = store.View(ctx, st, func(tx store.Txn) (err error) {
		faults, err = t.findIndexFaults(Cancelable(ctx, tx))
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, f := range faults {
		ids = append(ids, f.id)
	}
	slices.Sort(ids)
	for len(faults) > 0 && err == nil {
		err = store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
			for rows := 0; rows < repairRows && len(faults) > 0; faults = faults[1:] {
				written, err := t.repairFault(tx, faults[0])
				if err != nil {
					return err
				}
				rows += max(written, 1)
			}
			return ctx.Err()
		})
	}
	return slices.Compact(ids), err
}

// indexFault is an orphaned index row, or an item that lacks index rows.
type indexFault struct {
	id     string
	orphan []byte // the key of the orphaned row, or nil
}

// findIndexFaults compares the index rows with the items. It reads both in key order, and remembers only a hash of
// each index row.
func (t *Type[T]) findIndexFaults(tx store.Txn) ([]indexFault, error) {
	if len(t.fields) == 0 {
		return nil, nil
	}
	seed := maphash.MakeSeed()
	var expected []uint64
	err := t.Each(tx, func(item T) error {
		for _, key := range t.indexKeys(item) {
			expected = append(expected, maphash.String(seed, key))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(expected)

	var faults []indexFault
	present := make([]bool, len(expected))
	err = store.Walk(tx, []byte(t.index), store.Page{Limit: indexPage}, func(row store.Row) (bool, error) {
		if i, found := slices.BinarySearch(expected, maphash.Bytes(seed, row.Key)); found {
			present[i] = true
		} else {
			faults = append(faults, indexFault{id: t.idOfIndexKey(row.Key), orphan: row.Key})
		}
		return true, nil
	})
	if err != nil || !slices.Contains(present, false) {
		return faults, err
	}

	missing := func(key string) bool {
		i, found := slices.BinarySearch(expected, maphash.String(seed, key))
		return !found || !present[i]
	}
	err = t.Each(tx, func(item T) error {
		if slices.ContainsFunc(t.indexKeys(item), missing) {
			faults = append(faults, indexFault{id: t.ID(item)})
		}
		return nil
	})
	return faults, err
}

// repairFault repairs the index rows of one item. It reads the item again, which may have changed since the fault was
// found.
func (t *Type[T]) repairFault(tx store.Txn, f indexFault) (written int, err error) {
	expected, err := t.expectedIndexKeys(tx, f.id)
	if err != nil {
		return 0, err
	}
	if f.orphan != nil && !contains(expected, string(f.orphan)) {
		return tx.Delete(f.orphan)
	}
	return len(expected), putIndexRows(tx, expected)
}
