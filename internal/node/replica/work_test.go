package replica

import (
	"context"
	"flag"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

var records = flag.Int("records", 200, "of each kind, in TestWorkDoesNotGrow; make growth has 100,000")

// work is what records do: rows that they write, their bytes, and rows that they read.
type work struct{ rows, bytes, read int }

type weighedStore struct {
	store.Store
	*work
}

func (s weighedStore) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	return weighedTxn{tx, s.work}, err
}

type weighedTxn struct {
	store.Txn
	*work
}

func (t weighedTxn) Put(key, value []byte) error {
	t.rows, t.bytes = t.rows+1, t.bytes+len(key)+len(value)
	return t.Txn.Put(key, value)
}

func (t weighedTxn) Get(key []byte) ([]byte, error) {
	t.read++
	return t.Txn.Get(key)
}

func (t weighedTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	rows, more, err := t.Txn.Scan(prefix, page)
	t.read += len(rows)
	return rows, more, err
}

// To make and revoke a token costs the same after any number of living and revoked ones. Package meta has the other records.
func TestWorkDoesNotGrow(t *testing.T) {
	r := newReader(t)
	apply := func(rec *metapb.Record) {
		if err := r.record(commitlog.Control, rec); err != nil {
			t.Fatal(err)
		}
	}
	apply(r.first)
	apply(r.founding())
	set := func(s *metapb.Setting) string {
		apply(&metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
		if r.rep.Partitions.Tokens().Has(s.GetId()) != (s.GetValue() != nil) {
			t.Fatal("a setting has had no effect")
		}
		return s.GetId()
	}
	last := new(work)
	r.rep.Database.store = weighedStore{r.rep.Database.store, last}
	after := func(n int) work {
		for range n + 1 {
			*last = work{}
			set(r.tokenSetting())
			s := auth.Revocation(set(r.tokenSetting()))
			founder.Sign(r.conf.ClusterID, s)
			set(s)
		}
		return *last
	}
	// Each of the three records writes its offset twice, once for the history of access. That varint gets up to two bytes longer.
	const offsetBytes = 3 * 2 * 2
	if few, many := after(10), after(*records); few.rows == 0 || many.rows != few.rows || many.read != few.read || many.bytes > few.bytes+offsetBytes {
		t.Errorf("%+v after 10, and %+v after %d", few, many, *records)
	}
}
