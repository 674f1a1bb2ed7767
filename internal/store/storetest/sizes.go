package storetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

// The changes of the largest log record stay within these bounds: see TestLargestRecordsFitATransaction of package meta.
const (
	recordRows  = 39_000
	recordBytes = 3_600_000
)

// testLargestTransactions fills a transaction until it refuses a row. All that it has taken must commit.
func (b Backend) testLargestTransactions(t *testing.T) {
	for _, c := range []struct{ valueSize, atLeast int }{{64, recordRows}, {recordBytes / 4, 4}} {
		s := b.open(t)
		tx := Begin(t, s, store.ReadWrite)
		value := make([]byte, c.valueSize)
		rows := 0
		for ; ; rows++ {
			err := tx.Put(fmt.Appendf(nil, "row%06d", rows), value)
			if errors.Is(err, store.ErrTxnTooBig) {
				break
			}
			Must(t, err)
		}
		if rows < c.atLeast {
			t.Fatalf("a transaction takes %d values of %d bytes, want %d", rows, c.valueSize, c.atLeast)
		}
		Must(t, tx.Commit())

		tx = Begin(t, s, store.ReadWrite)
		deleted, err := tx.DeletePrefix([]byte("row"))
		Must(t, err)
		Same(t, "rows", deleted, rows)
		Must(t, tx.Commit())
		Same(t, "rows left", len(readAll(t, Begin(t, s, store.ReadOnly))), 0)
	}
}

func (b Backend) testPagesByBytes(t *testing.T) {
	s := b.open(t)
	value := strings.Repeat("v", 100)
	Put(t, s, "a", value, "b", value, "c", value, "d", value)
	tx := Begin(t, s, store.ReadOnly)
	for size, want := range map[int]int{1: 1, 100: 1, 101: 2, 300: 3, 400: 4, 401: 4} {
		keys, more := keysIn(t, tx, "", store.Page{Bytes: size})
		Same(t, fmt.Sprint("rows in ", size), len(keys), want)
		Same(t, "more", more, want < 4)
	}
}

func (b Backend) testWalkInPagesOfAnySize(t *testing.T) {
	s := b.open(t)
	var pairs, want []string
	for i := range 200 {
		pairs = append(pairs, fmt.Sprintf("k%03d", i), "v")
	}
	Put(t, s, pairs...)
	tx := Begin(t, s, store.ReadWrite)
	for i := range 200 {
		key := fmt.Sprintf("k%03d", i)
		if i%50 == 0 {
			_, err := tx.Delete([]byte(key))
			Must(t, err)
			key += "+"
			Must(t, tx.Put([]byte(key), nil))
		}
		want = append(want, key)
	}
	for _, limit := range []int{1, 2, 7, 199, 200} {
		var got []string
		Must(t, store.Walk(tx, []byte("k"), store.Page{Limit: limit}, func(row store.Row) (bool, error) {
			got = append(got, string(row.Key))
			return true, nil
		}))
		Same(t, fmt.Sprint("keys in pages of ", limit), got, want)
	}
}
