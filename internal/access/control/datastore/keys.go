package datastore

import (
	"bytes"
	"fmt"
	"strings"
)

// The prefixes of all rows of this package.
const (
	ItemRows  = "d"
	IndexRows = "i:"
)

const separator = ":"

// escaper keeps the separator out of a value. The escaped form of a prefix is a prefix of the escaped value.
var escaper = strings.NewReplacer("%", "%25", separator, "%3A")

// timeValue returns the value under which a time is indexed. Flipping the sign bit puts negative times first.
func timeValue(micros int64) string { return fmt.Sprintf("%016x", uint64(micros)^1<<63) }

// Prefix returns the prefix of the keys of all items.
func (t *Type[T]) Prefix() []byte { return t.Key("") }

// Key returns the key of an item.
func (t *Type[T]) Key(id string) []byte { return []byte(t.items + id) }

// IDOfKey returns the id in the key of an item, and false for any other key.
func (t *Type[T]) IDOfKey(key []byte) (string, bool) {
	return strings.CutPrefix(string(key), t.items)
}

// valuePrefix returns the prefix of the index rows of all values of a field that begin with value.
func (t *Type[T]) valuePrefix(field, value string) string {
	return t.index + field + separator + escaper.Replace(value)
}

// indexKey cuts a long value, so that every store takes the key. What is left is longer than any value of a condition,
// so no answer changes.
func (t *Type[T]) indexKey(field, value, id string) string {
	value = value[:min(len(value), MaxValue+1)]
	return t.valuePrefix(field, value) + separator + id
}

// idOfIndexKey returns the id in the key of one of the type's index rows.
func (t *Type[T]) idOfIndexKey(key []byte) string {
	_, afterField, _ := bytes.Cut(key[len(t.index):], []byte(separator))
	_, id, _ := bytes.Cut(afterField, []byte(separator))
	return string(id)
}
