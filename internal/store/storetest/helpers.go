package storetest

import (
	"errors"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv/internal/store"
)

func begin(t testing.TB, s store.Store, m store.Mode) store.Txn {
	t.Helper()
	tx, err := s.Begin(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

// put commits "key", "value", ... pairs.
func put(t testing.TB, s store.Store, kv ...string) {
	t.Helper()
	tx := begin(t, s, store.ReadWrite)
	for i := 0; i < len(kv); i += 2 {
		must(t, tx.Put([]byte(kv[i]), []byte(kv[i+1])))
	}
	must(t, tx.Commit())
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErr(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

func same(t testing.TB, what string, got, want any) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
}

// get reads in a snapshot of its own; "-" is not found.
func get(t testing.TB, s store.Store, key string) string {
	t.Helper()
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	return getIn(t, tx, key)
}

func getIn(t testing.TB, tx store.Txn, key string) string {
	t.Helper()
	value, err := tx.Get([]byte(key))
	if errors.Is(err, store.ErrNotFound) {
		return "-"
	}
	must(t, err)
	if value == nil {
		t.Fatalf("Get(%q) returned nil", key)
	}
	return string(value)
}

func keysIn(t testing.TB, tx store.Txn, prefix string, page store.Page) (keys []string, more bool) {
	t.Helper()
	rows, more, err := tx.Scan([]byte(prefix), page)
	must(t, err)
	for _, row := range rows {
		keys = append(keys, string(row.Key))
		if row.Value == nil {
			t.Fatalf("row %q: a nil value", row.Key)
		}
	}
	return keys, more
}

// readAll returns all rows, and ends the transaction.
func readAll(t testing.TB, tx store.Txn) map[string]string {
	t.Helper()
	rows := map[string]string{}
	must(t, store.Scan(tx, nil, func(row store.Row) error {
		rows[string(row.Key)] = string(row.Value)
		return nil
	}))
	must(t, tx.Abort())
	return rows
}

// writeAtOnce starts eight writers that each commit f so many times, and returns a function that waits for them.
func writeAtOnce(t *testing.T, s store.Store, times int, f func(store.Txn) error) (wait func()) {
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range times {
				if err := store.Transact(t.Context(), s, store.ReadWrite, store.Txn.Commit, f); err != nil {
					t.Error(err)
				}
			}
		})
	}
	t.Cleanup(wg.Wait)
	return wg.Wait
}
