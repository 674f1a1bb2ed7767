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

// InOrder returns tx for somebody who looks up many versions in the order of their paths. It reads
// neighbouring rows at once, which costs a tenth of getting each, and gives that up where the versions lie
// far apart. The answers are those of tx. The caller must not change rows of this package in it.
func InOrder(tx store.Txn) store.Txn { return &inOrder{tx, map[[prefixLen]byte]*window{}} }

type inOrder struct {
	store.Txn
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
	if len(key) < prefixLen || key[0] != 'm' {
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
		if next.rows, next.more, err = t.Scan(kind[:], store.Page{From: key, Limit: readAhead}); err != nil {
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
