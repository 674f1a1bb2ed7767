package storetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

func (b Backend) testRefusedPutChangesNothing(t *testing.T) {
	s := b.open(t)
	tx := Begin(t, s, store.ReadWrite)
	Must(t, tx.Put([]byte("k"), []byte("1")))
	Must(t, tx.Put([]byte("k"), []byte("2")))
	WantErr(t, tx.Put(nil, nil), store.ErrBadKey)
	WantErr(t, tx.Put([]byte("!badger!x"), nil), store.ErrBadKey)
	WantErr(t, tx.Put(make([]byte, b.MaxKey+1), nil), store.ErrTooLarge)
	WantErr(t, tx.Put([]byte("k"), make([]byte, store.MaxValue+1)), store.ErrTooLarge)
	Must(t, tx.Commit())
	Same(t, "the last put wins", Get(t, s, "k"), "2")
}

func (b Backend) testNotFoundAndEmpty(t *testing.T) {
	s := b.open(t)
	Put(t, s, "empty", "")
	Same(t, "empty value", Get(t, s, "empty"), "")
	Same(t, "missing", Get(t, s, "missing"), "-")
	tx := Begin(t, s, store.ReadWrite)
	Must(t, tx.Put([]byte("nil"), nil))
	Same(t, "own empty value", GetIn(t, tx, "nil"), "")
	Must(t, tx.Commit())
	Same(t, "nil value", Get(t, s, "nil"), "")

	tx = Begin(t, s, store.ReadWrite)
	_, err := tx.Get(nil)
	WantErr(t, err, store.ErrBadKey)
	_, err = tx.Delete(nil)
	WantErr(t, err, store.ErrBadKey)
	for _, p := range [][]byte{nil, {}} {
		rows, more, err := tx.Scan(p, store.Page{})
		Must(t, err)
		if len(rows) != 2 || more {
			t.Fatalf("Scan(nil) = %v, %v", rows, more)
		}
	}
	Must(t, tx.Abort())
}

func (b Backend) testBinarySafe(t *testing.T) {
	s := b.open(t)
	kv := []string{
		"\x00", "a", "\x00\x00", "b", "\xff", "c", "\xff\xff", "d", ":", "e", "a:", "\x00", "\xc3\x28", "\xff\xfe",
		strings.Repeat("\xff", b.MaxKey), "l", "big", strings.Repeat("\x00\xff\x01", store.MaxValue/3),
	}
	Put(t, s, kv...)
	for i := 0; i < len(kv); i += 2 {
		if Get(t, s, kv[i]) != kv[i+1] {
			t.Fatalf("key %.20q came back different", kv[i])
		}
	}
	tx := Begin(t, s, store.ReadOnly)
	keys, _ := keysIn(t, tx, "", store.Page{})
	Same(t, "count", len(keys), len(kv)/2)
	Must(t, tx.Abort())
}

func (b Backend) testPrefixOrderAndPages(t *testing.T) {
	s := b.open(t)
	all := []string{"a", "a\x00", "a:", "a:1", "a:2", "aa", "a\xff", "a\xff\xff", "a\xff\xff1", "b", "b:1"}
	for i := range all { // committed out of order
		Put(t, s, all[(i*7)%len(all)], "v")
	}
	tx := Begin(t, s, store.ReadOnly)
	Put(t, s, "a:3", "later", "a:2", "changed") // pages stay those of the snapshot
	for _, c := range []struct {
		prefix string
		page   store.Page
		want   []string
		more   bool
	}{
		{"", store.Page{}, all, false},
		{"a:", store.Page{}, []string{"a:", "a:1", "a:2"}, false},
		{"a\xff", store.Page{}, []string{"a\xff", "a\xff\xff", "a\xff\xff1"}, false},
		{"a\xff\xff", store.Page{}, []string{"a\xff\xff", "a\xff\xff1"}, false},
		{"\xff", store.Page{}, nil, false},
		{"a", store.Page{Limit: 2}, []string{"a", "a\x00"}, true},
		{"a", store.Page{Limit: 2, After: []byte("a\x00")}, []string{"a:", "a:1"}, true},
		{"a", store.Page{Limit: 9}, all[:9], false},
		{"a", store.Page{From: []byte("a:1"), Limit: 2}, []string{"a:1", "a:2"}, true},
		{"a", store.Page{From: []byte("a:1"), After: []byte("a:1")}, []string{"a:2", "aa", "a\xff", "a\xff\xff", "a\xff\xff1"}, false},
		{"a:", store.Page{From: []byte("0")}, []string{"a:", "a:1", "a:2"}, false},
		{"a:", store.Page{From: []byte("b")}, nil, false},
		{"a:", store.Page{After: []byte("b")}, nil, false},
	} {
		got, more := keysIn(t, tx, c.prefix, c.page)
		Same(t, fmt.Sprintf("prefix %q page %+v", c.prefix, c.page), got, c.want)
		Same(t, "more", more, c.more)
	}
	Must(t, tx.Abort())
}

func (b Backend) testDelete(t *testing.T) {
	s := b.open(t)
	Put(t, s, "p:1", "1", "p:2", "2", "p;", "3", "q", "4")
	tx := Begin(t, s, store.ReadWrite)
	for _, c := range []struct {
		key string
		n   int
	}{{"q", 1}, {"none", 0}, {"q", 0}} {
		n, err := tx.Delete([]byte(c.key))
		Must(t, err)
		Same(t, "deleted "+c.key, n, c.n)
	}
	Must(t, tx.Put([]byte("p:3"), nil))
	Must(t, tx.Put([]byte("own"), nil))
	n, err := tx.Delete([]byte("own"))
	Must(t, err)
	Same(t, "own deleted", n, 1)
	n, err = tx.DeletePrefix([]byte("p:"))
	Must(t, err)
	Same(t, "prefix deleted", n, 3)
	Same(t, "gone in the transaction", GetIn(t, tx, "p:1"), "-")
	Must(t, tx.Commit())
	tx = Begin(t, s, store.ReadWrite)
	keys, _ := keysIn(t, tx, "", store.Page{})
	Same(t, "left", keys, []string{"p;"})
	n, err = tx.DeletePrefix([]byte("none"))
	Must(t, err)
	Same(t, "none deleted", n, 0)
	n, err = tx.DeletePrefix(nil)
	Must(t, err)
	Same(t, "all deleted", n, 1)
	Must(t, tx.Commit())
}

func (b Backend) testCount(t *testing.T) {
	s := b.open(t)
	for i := range 30 {
		Put(t, s, fmt.Sprintf("c:%03d", i), "v")
	}
	tx := Begin(t, s, store.ReadWrite)
	Must(t, tx.Put([]byte("c:000"), nil))
	Must(t, tx.Put([]byte("c:own"), nil))
	_, err := tx.Delete([]byte("c:001"))
	Must(t, err)
	n, err := tx.Count([]byte("c:"))
	Must(t, err)
	Same(t, "count", n, 30)
	keys, _ := keysIn(t, tx, "c:", store.Page{})
	Same(t, "len(Scan)", len(keys), n)
	Must(t, tx.Abort())
}

func (b Backend) testBuffersAreCopied(t *testing.T) {
	s := b.open(t)
	k, v := []byte("key"), []byte("value")
	tx := Begin(t, s, store.ReadWrite)
	Must(t, tx.Put(k, v))
	scribble := func(bs ...[]byte) {
		for _, b := range bs {
			for i := range b {
				b[i] = '#'
			}
			_ = append(b, "###"...)
		}
	}
	scribble(k, v)
	check := func(tx store.Txn) {
		for range 2 {
			got, err := tx.Get([]byte("key"))
			Must(t, err)
			Same(t, "value", string(got), "value")
			scribble(got)
			rows, _, err := tx.Scan(nil, store.Page{})
			Must(t, err)
			Same(t, "scanned", string(rows[0].Key)+string(rows[0].Value), "keyvalue")
			scribble(rows[0].Key, rows[0].Value)
		}
	}
	check(tx)
	Must(t, tx.Commit())
	tx = Begin(t, s, store.ReadOnly)
	check(tx)
	Must(t, tx.Abort())

	tx = Begin(t, s, store.ReadWrite)
	d := []byte("key")
	_, err := tx.Delete(d)
	Must(t, err)
	scribble(d)
	Must(t, tx.Commit())
	Same(t, "deleted", Get(t, s, "key"), "-")
}
