package drivers_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/sealed"
)

func testValuesAreSealed(t *testing.T, at *site) {
	const value = "the same signing seed"
	st := at.open(t)
	must(t, put(st, "name", value))
	_, first := at.rows(t)
	must(t, put(st, "name", value))
	_, second := at.rows(t)
	if !bytes.HasSuffix(first[0].Key, []byte("/name")) {
		t.Errorf("the key is %q", first[0].Key)
	}
	if bytes.Contains(first[0].Value, []byte(value)) || bytes.Equal(first[0].Value, second[0].Value) {
		t.Errorf("the database has %q, and then %q", first[0].Value, second[0].Value)
	}
}

func testMovedValueIsDamage(t *testing.T, at *site) {
	at.opt.Repairable = "shard"
	st := at.open(t)
	for _, key := range []string{"a", "moved", "shard", "short"} {
		must(t, put(st, key, "v"))
	}
	must(t, store.View(t.Context(), st, store.Txn.Verify))
	must(t, st.Close())
	head, rows := at.rows(t)
	rows[1].Value = rows[0].Value
	rows[2].Value = rows[0].Value
	rows[3].Value = []byte("x")
	must(t, at.connect(t).Commit(t.Context(), head, fmt.Appendf(nil, "%s ", head), rows))

	st = at.open(t)
	wantErr(t, has(st, "moved", "v"), store.ErrCorrupt)
	wantErr(t, has(st, "short", "v"), store.ErrCorrupt)
	must(t, has(st, "shard", ""))
	must(t, has(st, "a", "v"))
	err := store.View(t.Context(), st, store.Txn.Verify)
	wantErr(t, err, store.ErrCorrupt)
	wantErr(t, err, store.ErrFailed)
}

func testAnotherKey(t *testing.T, at *site) {
	first := *at
	running := first.open(t)
	must(t, put(running, "k", "first"))
	at.opt.EncryptionKey = identity.NewKey()
	_, err := sealed.Open(t.Context(), at.connect(t), at.opt)
	wantErr(t, err, sealed.ErrOtherKey)
	must(t, has(running, "k", "first"))

	at.opt.Rotating = true
	for range 2 {
		at.opt.EncryptionKey = identity.NewKey()
		st := at.open(t)
		wantErr(t, has(st, "k", ""), store.ErrNotFound)
		must(t, put(st, "k", "later"))
	}
	st := first.open(t)
	must(t, st.DropOtherKeys(t.Context()))
	must(t, has(st, "k", "first"))
	if _, rows := at.rows(t); len(rows) != 1 {
		t.Fatalf("%d rows are left, want 1", len(rows))
	}
}

func testFiles(t *testing.T, at *site) {
	st := at.open(t)
	must(t, st.SetFiles(t.Context(), map[string][]byte{"a": []byte("1"), "b": []byte("2")}))
	must(t, st.SetFiles(t.Context(), map[string][]byte{"b": nil}))
	files, err := sealed.ReadFiles(t.Context(), at.connect(t), at.opt.Owner, "a", "b")
	must(t, err)
	if diff := cmp.Diff(map[string][]byte{"a": []byte("1"), "b": nil}, files); diff != "" {
		t.Fatal(diff)
	}
	must(t, put(st, "k", "reading them has claimed nothing"))
}
