package sealed

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// A database limits a scan by rows, so the bytes of one request are estimated from the rows before.
const (
	fetchRows    = 4096
	fetchKeys    = 64 << 10 // takes the place of fetchRows in a range without values, such as an index
	fetchBytes   = 8 << 20
	firstRowSize = 16 << 10
)

// pendingRows returns the writes of the transaction and of the queued commits to keys with a prefix, from a key on and
// in key order.
func (t *txn) pendingRows(prefix, from string) []store.Row {
	newest := map[string][]byte{}
	collect := func(writes map[string][]byte) {
		for key, value := range writes {
			if strings.HasPrefix(key, prefix) && key >= from {
				newest[key] = value
			}
		}
	}
	for _, c := range t.queued {
		collect(c.writes)
	}
	collect(t.writes)
	var rows []store.Row
	for key, value := range newest {
		rows = append(rows, store.Row{Key: []byte(key), Value: value})
	}
	slices.SortFunc(rows, compareKeys)
	return rows
}

// cursor merges the rows of a snapshot with the pending ones.
type cursor struct {
	t        *txn
	page     store.Page
	from, to []byte      // the range of the database that is not fetched yet
	fetched  []store.Row // sealed
	pending  []store.Row
}

// fetch reads further rows from the snapshot, if all fetched rows are used and more can follow.
func (c *cursor) fetch() error {
	if len(c.fetched) > 0 || bytes.Compare(c.from, c.to) >= 0 {
		return nil
	}
	w := &c.t.window
	covered := bytes.Equal(w.to, c.to) && bytes.Compare(w.from, c.from) <= 0 && bytes.Compare(c.from, w.next) < 0
	if !covered {
		if err := c.t.fillWindow(c.from, c.to, c.limit()); err != nil {
			return err
		}
	}
	first, _ := slices.BinarySearchFunc(w.rows, store.Row{Key: c.from}, compareKeys)
	c.fetched = w.rows[first:]
	c.from = w.next
	return nil
}

// limit returns how many rows to ask for. It grows while a transaction keeps reading on, because etcd walks the whole
// rest of a range for each request.
func (c *cursor) limit() int {
	rows := cmp.Or(max(c.page.Bytes, 0), fetchBytes)/c.t.rowSize + 2
	if c.page.Limit > 0 && c.page.Limit < rows {
		// Each pending row may hide one, and one more shows whether the page is the last.
		rows = c.page.Limit + len(c.pending) + 1
	}
	if w := c.t.window; bytes.Equal(c.from, w.next) {
		rows = max(rows, 2*len(w.rows))
	}
	// A caller that bounds the bytes of its pages expects that large values may follow.
	if onlyKeys := c.page.Bytes == 0 && c.t.rowSize <= c.t.s.sealer.overhead(); onlyKeys {
		return min(rows, fetchKeys)
	}
	return min(rows, fetchRows, fetchBytes/c.t.rowSize+2)
}

// window is the first part of a range of the database.
type window struct {
	from, to []byte
	next     []byte      // where the part ends
	rows     []store.Row // sealed
}

func (t *txn) fillWindow(from, to []byte, limit int) error {
	t.scans = true
	w := window{from: from, to: to, next: to}
	err := t.runOnSnapshot(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
		w.rows, err = snapshot.Scan(ctx, from, to, limit)
		return err
	})
	if err != nil {
		return err
	}
	if len(w.rows) == limit {
		w.next = slices.Concat(w.rows[limit-1].Key, []byte{0})
		size := 0
		for _, row := range w.rows {
			size += len(row.Value)
		}
		t.rowSize = size/limit + 1
	}
	t.window = w
	return nil
}

// next returns the next row, or one without a key at the end.
func (c *cursor) next() (store.Row, error) {
	for {
		if err := c.fetch(); err != nil {
			return store.Row{}, err
		}
		var order int // compares the first fetched row with the first pending one
		switch {
		case len(c.fetched) == 0 && len(c.pending) == 0:
			return store.Row{}, nil
		case len(c.fetched) == 0:
			order = 1
		case len(c.pending) == 0:
			order = -1
		default:
			order = bytes.Compare(c.fetched[0].Key, c.t.s.sealer.key(c.pending[0].Key))
		}
		if order < 0 {
			row, err := c.t.s.sealer.open(c.fetched[0])
			c.fetched = c.fetched[1:]
			c.t.noteExistence(row.Key, true)
			return store.Row{Key: bytes.Clone(row.Key), Value: row.Value}, err
		}
		if order == 0 {
			c.fetched = c.fetched[1:]
		}
		row := c.pending[0]
		c.pending = c.pending[1:]
		if row.Value != nil {
			return store.Row{Key: row.Key, Value: bytes.Clone(row.Value)}, nil
		}
	}
}

func (t *txn) Scan(prefix []byte, page store.Page) (rows []store.Row, more bool, err error) {
	if err := t.enter(false); err != nil {
		return nil, false, err
	}
	defer t.leave()
	from := page.Start(prefix)
	c := cursor{
		t:       t,
		page:    page,
		from:    t.s.sealer.key(from),
		to:      prefixEnd(t.s.sealer.key(prefix)),
		pending: t.pendingRows(string(prefix), string(from)),
	}
	size := 0
	for {
		row, err := c.next()
		switch {
		case err != nil:
			return nil, false, err
		case row.Key == nil:
			return rows, false, nil
		case page.Full(len(rows), size):
			return rows, true, nil
		}
		rows = append(rows, row)
		size += len(row.Value)
	}
}

func (t *txn) Count(prefix []byte) (n int, err error) {
	if err := t.enter(false); err != nil {
		return 0, err
	}
	defer t.leave()
	from := t.s.sealer.key(prefix)
	pending := t.pendingRows(string(prefix), "")
	// This is one request, since a second snapshot could have more of the queued rows than the first.
	err = t.runOnSnapshot(func(ctx context.Context, snapshot driver.Snapshot) (err error) {
		n, err = snapshot.Count(ctx, from, prefixEnd(from))
		if err != nil {
			return err
		}
		for _, row := range pending {
			hidden, err := snapshot.Get(ctx, t.s.sealer.key(row.Key))
			if err != nil {
				return err
			}
			if hidden != nil {
				n--
			}
			if row.Value != nil {
				n++
			}
		}
		return nil
	})
	return n, err
}
