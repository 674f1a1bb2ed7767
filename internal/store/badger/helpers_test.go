package badger

import (
	"bytes"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
)

func testKey() dsv.Secret { return dsv.SecretOf(bytes.Repeat([]byte{7}, 32)) }

func openTest(t testing.TB, dir string, opt Options) *Store {
	t.Helper()
	opt.Dir, opt.EncryptionKey = dir, testKey()
	s, err := Open(opt)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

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
