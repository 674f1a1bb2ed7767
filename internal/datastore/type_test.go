package datastore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

type text struct{}

func (text) Encode(s *string) ([]byte, error) { return []byte("=" + *s), nil }
func (text) Decode(b []byte) (*string, error) {
	s, ok := strings.CutPrefix(string(b), "=")
	if !ok {
		return nil, errors.New("no text")
	}
	return &s, nil
}

// Items of two types never meet, whatever their ids are.
func TestItems(t *testing.T) {
	s := store.OpenMemory()
	defer s.Close()
	tx, err := s.Begin(context.Background(), store.ReadWrite)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	defer tx.Abort()
	short, long := New[string]("a", text{}), New[string]("a-b", text{})
	ids := []string{"", ":", "-b:x", "\xff", "x"}
	for _, id := range ids {
		must(short.Put(tx, id, &id))
		must(long.Put(tx, id, new(string)))
	}
	got, err := short.Get(tx, "-b:x")
	must(err)
	if *got != "-b:x" {
		t.Errorf("got %q", *got)
	}
	must(long.Delete(tx, "x"))
	must(long.Delete(tx, "x"))
	if _, err := long.Get(tx, "x"); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("after Delete: %v", err)
	}
	must(long.Clear(tx))
	list, err := short.List(tx)
	must(err)
	var have []string
	for _, v := range list {
		have = append(have, *v)
	}
	if slices.Sort(ids); !slices.Equal(have, ids) {
		t.Errorf("list %q, want %q", have, ids)
	}
	must(tx.Put(short.key("y"), nil))
	if _, err := short.List(tx); err == nil {
		t.Error("a row that is no item is listed")
	}
}
