package store

import (
	"bytes"
	"fmt"
)

// reservedPrefix is the prefix of Badger's own keys. All stores refuse it, so that they take the same rows.
var reservedPrefix = []byte("!badger!")

// CheckKey returns an error if a store whose keys have up to maxKey bytes must refuse the key.
func CheckKey(key []byte, maxKey int) error {
	switch {
	case len(key) == 0, bytes.HasPrefix(key, reservedPrefix):
		return ErrBadKey
	case len(key) > maxKey:
		return fmt.Errorf("%w: the key has %d bytes, at most %d are allowed", ErrTooLarge, len(key), maxKey)
	}
	return nil
}

// CheckRow is CheckKey for a key and its value.
func CheckRow(key, value []byte, maxKey int) error {
	if len(value) > MaxValue {
		return fmt.Errorf("%w: the value has %d bytes, at most %d are allowed", ErrTooLarge, len(value), MaxValue)
	}
	return CheckKey(key, maxKey)
}

// Start returns the lowest key that the page of a prefix can have.
func (p Page) Start(prefix []byte) []byte {
	from := prefix
	if bytes.Compare(p.From, from) > 0 {
		from = p.From
	}
	if p.After != nil && bytes.Compare(p.After, from) >= 0 {
		from = append(bytes.Clone(p.After), 0)
	}
	return from
}

// Full reports whether the given number of rows, whose values have size bytes in total, reaches a limit of the page.
func (p Page) Full(rows, size int) bool {
	enoughRows := p.Limit > 0 && rows >= p.Limit
	enoughBytes := p.Bytes > 0 && size >= p.Bytes
	return enoughRows || enoughBytes
}
