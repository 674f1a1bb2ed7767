package datastore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/store"
)

// Codec says how the items of a type are named and stored.
type Codec[T any] struct {
	ID     func(T) string
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// Type is one type of item. It is immutable. After an error of a method that writes, abort the transaction.
type Type[T any] struct {
	Codec[T]

	name   string
	items  string // the prefix of the items' keys
	index  string // the prefix of the index rows' keys
	fields []Field[T]
}

// NewType describes a type. It panics if its name or that of a field has a colon.
func NewType[T any](name string, codec Codec[T], fields ...Field[T]) *Type[T] {
	t := &Type[T]{
		Codec:  codec,
		name:   name,
		items:  ItemRows + name + separator,
		index:  IndexRows + name + separator,
		fields: fields,
	}
	for _, word := range append(t.fieldNames(), name) {
		if strings.Contains(word, separator) {
			panic(fmt.Sprintf("datastore: the name %q has a colon", word))
		}
	}
	return t
}

// Name returns the name of the type.
func (t *Type[T]) Name() string { return t.name }

func (t *Type[T]) fieldNames() []string {
	var names []string
	for _, f := range t.fields {
		names = append(names, f.name)
	}
	return names
}

// Lookup returns an item, and whether it exists.
func (t *Type[T]) Lookup(tx store.Txn, id string) (item T, found bool, err error) {
	row, err := store.Value(tx, t.Key(id))
	if err != nil || row == nil {
		return item, false, err
	}
	item, err = t.Decode(row)
	return item, err == nil, err
}

// Get returns an item, or the zero T if there is none.
func (t *Type[T]) Get(tx store.Txn, id string) (T, error) {
	item, _, err := t.Lookup(tx, id)
	return item, err
}

// Each calls visit with all items in the order of their ids, until visit returns an error.
func (t *Type[T]) Each(tx store.Txn, visit func(T) error) error {
	return store.Scan(tx, t.Prefix(), func(row store.Row) error {
		item, err := t.Decode(row.Value)
		if err != nil {
			return err
		}
		return visit(item)
	})
}

// Put creates or replaces an item, with its index rows.
func (t *Type[T]) Put(tx store.Txn, item T) error {
	row, err := t.Encode(item)
	if err != nil {
		return err
	}
	id := t.ID(item)
	if err := t.replaceIndexRows(tx, id, t.indexKeys(item)); err != nil {
		return err
	}
	return tx.Put(t.Key(id), row)
}

// Delete removes an item, which need not exist, with its index rows.
func (t *Type[T]) Delete(tx store.Txn, id string) error {
	if err := t.replaceIndexRows(tx, id, nil); err != nil {
		return err
	}
	_, err := tx.Delete(t.Key(id))
	return err
}

// indexKeys returns the keys of an item's index rows, sorted and without repetitions.
func (t *Type[T]) indexKeys(item T) []string {
	id := t.ID(item)
	var keys []string
	for _, f := range t.fields {
		for _, value := range f.values(item) {
			keys = append(keys, t.indexKey(f.name, value, id))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// expectedIndexKeys returns the indexKeys of the item that is stored under id, if there is one.
func (t *Type[T]) expectedIndexKeys(tx store.Txn, id string) ([]string, error) {
	if len(t.fields) == 0 {
		return nil, nil
	}
	item, found, err := t.Lookup(tx, id)
	if !found {
		return nil, err
	}
	return t.indexKeys(item), nil
}

// replaceIndexRows replaces the index rows of the item that is stored under id by those with the given keys.
func (t *Type[T]) replaceIndexRows(tx store.Txn, id string, keys []string) error {
	old, err := t.expectedIndexKeys(tx, id)
	if err != nil {
		return err
	}
	for _, key := range without(old, keys) {
		if _, err := tx.Delete([]byte(key)); err != nil {
			return err
		}
	}
	return putIndexRows(tx, without(keys, old))
}

func putIndexRows(tx store.Txn, keys []string) error {
	for _, key := range keys {
		if err := tx.Put([]byte(key), nil); err != nil {
			return err
		}
	}
	return nil
}

// without returns the strings of list that are not in sorted.
func without(list, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return contains(sorted, s) })
}

func contains(sorted []string, s string) bool {
	_, found := slices.BinarySearch(sorted, s)
	return found
}
