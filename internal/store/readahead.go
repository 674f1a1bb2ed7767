package store

import (
	"bytes"
	"slices"
)

const (
	// WindowRows is how many rows are read ahead at once.
	WindowRows = 128
	// MinHits is how many rows of a window must be asked for. With fewer, single gets are cheaper.
	MinHits = 16
)

// ReadAhead wraps tx for a caller that gets many rows in key order. It reads neighbouring rows at once,
// which costs a tenth of getting each, and stops doing so where the wanted rows lie far apart.
//
// It applies to keys that begin with one of prefixes. Keys that share their first groupLen bytes form a group,
// and each group has its own window, so the caller may alternate between groups. The caller must not change
// such rows through the transaction.
func ReadAhead(tx Txn, groupLen int, prefixes ...string) Txn {
	return &readAhead{Txn: tx, groupLen: groupLen, prefixes: prefixes, windows: map[string]*window{}}
}

type readAhead struct {
	Txn
	groupLen int
	prefixes []string
	windows  map[string]*window // by group
}

// window holds all rows of a group from a key on: up to the last of rows, or to the group's end if more is false.
type window struct {
	from []byte
	rows []Row
	more bool
	hits int
}

func (w *window) covers(key []byte) bool {
	if bytes.Compare(key, w.from) < 0 {
		return false
	}
	return !w.more || bytes.Compare(key, w.rows[len(w.rows)-1].Key) <= 0
}

func (t *readAhead) applies(key []byte) bool {
	if len(key) < t.groupLen {
		return false
	}
	return slices.ContainsFunc(t.prefixes, func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) })
}

func (t *readAhead) Get(key []byte) ([]byte, error) {
	if !t.applies(key) {
		return t.Txn.Get(key)
	}
	group := key[:t.groupLen]
	w := t.windows[string(group)]
	switch {
	case w == nil:
		// The first row of a group may be the only one that is wanted, so the group begins with an empty window.
		t.windows[string(group)] = &window{from: []byte{0xff}, hits: MinHits}
		return t.Txn.Get(key)
	case w.covers(key):
		// The window has the answer.
	case w.hits < MinHits:
		return t.Txn.Get(key)
	default:
		rows, more, err := t.Scan(group, Page{From: key, Limit: WindowRows, Bytes: WindowRows << 10})
		if err != nil {
			return nil, err
		}
		*w = window{from: bytes.Clone(key), rows: rows, more: more}
	}
	w.hits++
	i, found := slices.BinarySearchFunc(w.rows, key, func(r Row, key []byte) int { return bytes.Compare(r.Key, key) })
	if !found {
		return nil, ErrNotFound
	}
	return bytes.Clone(w.rows[i].Value), nil
}
