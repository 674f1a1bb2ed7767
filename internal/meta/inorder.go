package meta

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/store"
)

const (
	readAhead = 128 // rows
	worthIt   = 16  // so many of them must be asked for, or it would have been cheaper to get each
)

// InOrder returns tx for somebody who gets many rows of each kind in the order of their keys. It reads
// neighbouring rows at once, which costs a tenth of getting each, and gives that up where the rows lie
// far apart. It does so for the rows of this package, and those that begin with two bytes of also. The caller must not change these.
func InOrder(tx store.Txn, also ...string) store.Txn {
	return &inOrder{tx, also, map[[prefixLen]byte]*window{}}
}

type inOrder struct {
	store.Txn
	also    []string
	windows map[[prefixLen]byte]*window // by partition and kind of row
}

// window is all rows of one kind from a key on, up to the last of rows or, without more, to the end.
type window struct {
	from []byte
	rows []store.Row
	more bool
	used int
}

func (w *window) covers(key []byte) bool {
	return bytes.Compare(key, w.from) >= 0 && (!w.more || bytes.Compare(key, w.rows[len(w.rows)-1].Key) <= 0)
}

func (t *inOrder) Get(key []byte) (_ []byte, err error) {
	if len(key) < prefixLen || key[0] != 'm' && !slices.Contains(t.also, string(key[:2])) {
		return t.Txn.Get(key)
	}
	kind := [prefixLen]byte(key)
	w := t.windows[kind]
	switch {
	case w == nil: // a single row is not worth it
		t.windows[kind] = &window{from: []byte{0xff}, used: worthIt}
		return t.Txn.Get(key)
	case w.covers(key):
	case w.used < worthIt:
		return t.Txn.Get(key)
	default:
		next := window{from: bytes.Clone(key)}
		if next.rows, next.more, err = t.Scan(kind[:], store.Page{From: key, Limit: readAhead, Bytes: readAhead << 10}); err != nil {
			return nil, err
		}
		*w = next
	}
	w.used++
	i, found := slices.BinarySearchFunc(w.rows, key, func(r store.Row, key []byte) int { return bytes.Compare(r.Key, key) })
	if !found {
		return nil, store.ErrNotFound
	}
	return bytes.Clone(w.rows[i].Value), nil
}
