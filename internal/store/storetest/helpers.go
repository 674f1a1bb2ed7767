package storetest

import (
	"errors"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv/internal/store"
)

// Begin starts a transaction. Like all helpers here, it ends the test if it fails.
func Begin(t testing.TB, s store.Store, m store.Mode) store.Txn {
	t.Helper()
	tx, err := s.Begin(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

// Put commits "key", "value", ... pairs.
func Put(t testing.TB, s store.Store, kv ...string) {
	t.Helper()
	tx := Begin(t, s, store.ReadWrite)
	for i := 0; i < len(kv); i += 2 {
		Must(t, tx.Put([]byte(kv[i]), []byte(kv[i+1])))
	}
	Must(t, tx.Commit())
}

// Must requires that there is no error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WantErr requires an error that is want.
func WantErr(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

// Same requires equal values.
func Same(t testing.TB, what string, got, want any) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
}

// Get reads in a snapshot of its own; "-" is not found.
func Get(t testing.TB, s store.Store, key string) string {
	t.Helper()
	tx := Begin(t, s, store.ReadOnly)
	defer tx.Abort()
	return GetIn(t, tx, key)
}

// GetIn is Get in a transaction.
func GetIn(t testing.TB, tx store.Txn, key string) string {
	t.Helper()
	value, err := tx.Get([]byte(key))
	if errors.Is(err, store.ErrNotFound) {
		return "-"
	}
	Must(t, err)
	if value == nil {
		t.Fatalf("Get(%q) returned nil", key)
	}
	return string(value)
}

func keysIn(t testing.TB, tx store.Txn, prefix string, page store.Page) (keys []string, more bool) {
	t.Helper()
	rows, more, err := tx.Scan([]byte(prefix), page)
	Must(t, err)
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
	Must(t, store.Scan(tx, nil, func(row store.Row) error {
		rows[string(row.Key)] = string(row.Value)
		return nil
	}))
	Must(t, tx.Abort())
	return rows
}

// writeConcurrently starts eight writers that each commit f so many times, and returns a function that waits for them.
func writeConcurrently(t *testing.T, s store.Store, times int, f func(store.Txn) error) (wait func()) {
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
