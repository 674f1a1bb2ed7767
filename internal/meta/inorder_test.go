package meta

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// countedTxn counts the rows that are read.
type countedTxn struct {
	store.Txn
	gets, scanned int
}

func (c *countedTxn) Get(key []byte) ([]byte, error) { c.gets++; return c.Txn.Get(key) }

func (c *countedTxn) Scan(prefix []byte, p store.Page) ([]store.Row, bool, error) {
	rows, more, err := c.Txn.Scan(prefix, p)
	c.scanned += len(rows)
	return rows, more, err
}

// In any order the answers are those of the store. Neighbours are read at once, and others one by one.
func TestInOrder(t *testing.T) {
	st := badger.OpenMemory()
	defer st.Close()
	tx, err := st.Begin(t.Context(), store.ReadWrite)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Abort()
	const rows = 4000
	key := func(kind byte, i int) []byte { return fmt.Appendf(rowKey(0, kind, 8), "%05d", i) }
	for i := 0; i < rows; i += 2 {
		for _, kind := range []byte{kindSecret, kindVersion} {
			if err := tx.Put(key(kind, i), key(kind, i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, c := range map[string]struct {
		n, gets, scanned int
		at               func(int) int
	}{
		"neighbours": {rows + 9, 2, rows, func(i int) int { return i }},
		"far apart":  {40, 80, 2 * store.WindowRows, func(i int) int { return 100 * i }},
		"backwards":  {rows, 2 * rows, 2 * rows, func(i int) int { return rows - i }},
		"at random":  {rows, 2 * rows, 2 * rows * store.WindowRows / store.MinHits, func(int) int { return rand.IntN(rows + 9) }},
	} {
		counted := &countedTxn{Txn: tx}
		ordered := InOrder(counted)
		for i := range c.n {
			for _, kind := range []byte{kindSecret, kindVersion} {
				k := key(kind, c.at(i))
				want, wantErr := tx.Get(k)
				if got, err := ordered.Get(k); !bytes.Equal(got, want) || err != wantErr {
					t.Fatalf("%s: %q is %q, %v", name, k, got, err)
				}
			}
		}
		if counted.gets > c.gets || counted.scanned > c.scanned {
			t.Errorf("%s: it gets %d rows and scans %d", name, counted.gets, counted.scanned)
		}
	}
}
