// Package datastore keeps typed items in a store. Declare a type with New, then call Put,
// Get, List and Delete with a transaction of the store.
//
// The key of an item is the byte 'd', which no other package uses, its type, ":" and its id.
package datastore

import (
	"fmt"

	"github.com/dsvault/dsv/internal/store"
)

// Codec turns values into bytes and back. Decode refuses what Encode did not write.
type Codec[T any] interface {
	Encode(*T) ([]byte, error)
	Decode([]byte) (*T, error)
}

// Type is one type of items. It holds no state: all is in the transactions it is given.
type Type[T any] struct {
	name  string
	codec Codec[T]
}

// New declares a type. The name has no ":".
func New[T any](name string, codec Codec[T]) *Type[T] { return &Type[T]{name, codec} }

// key returns the key of an item; with id "" it is also the prefix of all items.
func (t *Type[T]) key(id string) []byte { return []byte("d" + t.name + ":" + id) }

// Put writes an item, new or not.
func (t *Type[T]) Put(tx store.Txn, id string, value *T) error {
	b, err := t.codec.Encode(value)
	if err != nil {
		return fmt.Errorf("datastore: encode %s: %w", t.name, err)
	}
	return tx.Put(t.key(id), b)
}

// Get returns an item, or store.ErrNotFound.
func (t *Type[T]) Get(tx store.Txn, id string) (*T, error) {
	b, err := tx.Get(t.key(id))
	if err != nil {
		return nil, err
	}
	return t.decode(b)
}

func (t *Type[T]) decode(b []byte) (*T, error) {
	v, err := t.codec.Decode(b)
	if err != nil {
		return nil, fmt.Errorf("datastore: decode %s: %w", t.name, err)
	}
	return v, nil
}

// Delete removes an item if it is there.
func (t *Type[T]) Delete(tx store.Txn, id string) error {
	_, err := tx.Delete(t.key(id))
	return err
}

// Clear removes all items of the type.
func (t *Type[T]) Clear(tx store.Txn) error {
	_, err := tx.DeletePrefix(t.key(""))
	return err
}

// List returns all items in the byte order of their ids.
func (t *Type[T]) List(tx store.Txn) (list []*T, err error) {
	rows, _, err := tx.Scan(t.key(""), store.Page{})
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		v, err := t.decode(row.Value)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}
