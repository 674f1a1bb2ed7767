package datastore_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/long"
)

// agent is a type that only these tests know.
type agent struct {
	ID, Host string
	Tags     []string
	Seen     int64
}

func idOf(a agent) string { return a.ID }

var agents = datastore.NewType("agent",
	datastore.Codec[agent]{
		ID:     idOf,
		Encode: func(a agent) ([]byte, error) { return json.Marshal(a) },
		Decode: func(row []byte) (a agent, err error) {
			err = json.Unmarshal(row, &a)
			return a, err
		},
	},
	datastore.Text("host", func(a agent) string { return a.Host }),
	datastore.Set("tag", func(a agent) []string { return a.Tags }),
	datastore.Time("seen", func(a agent) int64 { return a.Seen }),
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB) store.Store {
	st := badger.OpenMemory()
	t.Cleanup(func() { _ = st.Close() })
	return st
}

func write(t testing.TB, st store.Store, f func(store.Txn) error) {
	t.Helper()
	must(t, store.Transact(t.Context(), st, store.ReadWrite, store.Txn.CommitNoSync, f))
}

func snapshot(t testing.TB, st store.Store) store.Txn {
	tx, err := st.Begin(t.Context(), store.ReadOnly)
	must(t, err)
	t.Cleanup(func() { _ = tx.Abort() })
	return tx
}

func wantRepaired(t *testing.T, st store.Store, want ...string) {
	t.Helper()
	if ids, err := agents.RepairIndex(t.Context(), st); err != nil || !slices.Equal(ids, want) {
		t.Fatalf("repaired %q, want %q: %v", ids, want, err)
	}
}

// words are easily confused in a key.
var words = []string{"", "a", "a:", "a:b", "a%3A", "a%", "a;", "\x00", "é", "i:agent:"}

func word(r *rand.Rand) string { return words[r.IntN(1+r.IntN(len(words)))] }

func randomCondition(r *rand.Rand) datastore.Condition {
	c := datastore.Condition{Field: []string{"host", "tag"}[r.IntN(2)], Op: datastore.Op(1 + r.IntN(5)), Values: []string{word(r)}}
	switch c.Op {
	case datastore.HasAny, datastore.HasAll:
		c.Values = append(c.Values, word(r))
	case datastore.Between:
		c = datastore.Condition{Field: "seen", Op: c.Op, From: r.Int64N(20) - 12, To: r.Int64N(20) - 8}
		if r.IntN(4) == 0 {
			c.To = datastore.Never
		}
	}
	return c
}

// holds is what a condition means, without any key.
func holds(a agent, c datastore.Condition) bool {
	have := a.Tags
	if c.Field == "host" {
		have = []string{a.Host}
	}
	shared := lists.Count(c.Values, func(v string) bool { return slices.Contains(have, v) })
	switch c.Op {
	case datastore.HasPrefix:
		return slices.ContainsFunc(have, func(v string) bool { return strings.HasPrefix(v, c.Values[0]) })
	case datastore.HasAll:
		return shared == len(c.Values)
	case datastore.Between:
		if a.Seen == 0 {
			return c.To == datastore.Never
		}
		return c.From <= a.Seen && a.Seen <= c.To
	}
	return shared > 0
}

// churn makes random changes, aborts some, and returns the items that are left, by id.
func churn(t *testing.T, r *rand.Rand, st store.Store, transactions int) []agent {
	model := map[string]agent{}
	for range transactions {
		tx, err := st.Begin(t.Context(), store.ReadWrite)
		must(t, err)
		next := maps.Clone(model)
		for range 10 {
			a := agent{ID: fmt.Sprint(word(r), r.IntN(60)), Host: word(r), Seen: r.Int64N(20) - 10}
			for range r.IntN(5) {
				a.Tags = append(a.Tags, word(r))
			}
			if r.IntN(5) == 0 {
				delete(next, a.ID)
				must(t, agents.Delete(tx, a.ID))
			} else {
				next[a.ID] = a
				must(t, agents.Put(tx, a))
			}
		}
		if r.IntN(8) == 0 {
			must(t, tx.Abort())
		} else {
			must(t, tx.CommitNoSync())
			model = next
		}
	}
	return slices.SortedFunc(maps.Values(model), func(a, b agent) int { return strings.Compare(a.ID, b.ID) })
}

func TestQueriesEqualAFullScan(t *testing.T) {
	r, st := rand.New(rand.NewPCG(1, 2)), open(t)
	all := churn(t, r, st, long.Choose(150, 10_000))
	wantRepaired(t, st)
	tx := snapshot(t, st)
	for range long.Choose(150, 500) {
		q := datastore.Query{Limit: []int{0, 1, 7, 100}[r.IntN(4)], Unindexed: r.IntN(5) == 0}
		matching := slices.Clone(all)
		for range r.IntN(4) {
			c := randomCondition(r)
			q.Where = append(q.Where, c)
			matching = slices.DeleteFunc(matching, func(a agent) bool { return !holds(a, c) })
		}
		rest := lists.Map(matching, idOf)
		for range 5 {
			q.Count = r.IntN(2) == 0
			got, err := agents.Find(tx, q)
			must(t, err)
			want := rest
			if q.Limit > 0 {
				want = rest[:min(q.Limit, len(rest))]
			}
			rest = rest[len(want):]
			if ids := lists.Map(got.Items, idOf); !slices.Equal(ids, want) || got.More != (len(rest) > 0) {
				t.Fatalf("%+v: %q and more: %v, want %q and %d more", q, ids, got.More, want, len(rest))
			}
			if q.Count && got.Total != len(matching) {
				t.Fatalf("%+v: counted %d, want %d", q, got.Total, len(matching))
			}
			if !got.More {
				break
			}
			q.After = want[len(want)-1]
		}
	}
}

func TestRowsOfAnItem(t *testing.T) {
	st := open(t)
	write(t, st, func(tx store.Txn) error { return agents.Put(tx, agent{"x:1", "h:80%", []string{"b", "a", "b"}, 255}) })
	rows, _, err := snapshot(t, st).Scan(nil, store.Page{})
	want := []string{
		"dagent:x:1", "i:agent:host:h%3A80%25:x:1", "i:agent:seen:80000000000000ff:x:1", "i:agent:tag:a:x:1", "i:agent:tag:b:x:1",
	}
	if keys := lists.Map(rows, func(r store.Row) string { return string(r.Key) }); !slices.Equal(keys, want) {
		t.Errorf("%q, %v", keys, err)
	}
}

type countingTxn struct {
	store.Txn
	rows int
}

func (c *countingTxn) Get(key []byte) ([]byte, error) {
	c.rows++
	return c.Txn.Get(key)
}

func (c *countingTxn) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	rows, more, err := c.Txn.Scan(prefix, page)
	c.rows += len(rows)
	return rows, more, err
}

func TestAPageReadsFewRows(t *testing.T) {
	st := open(t)
	for i := range 2000 {
		write(t, st, func(tx store.Txn) error {
			return agents.Put(tx, agent{fmt.Sprint(i), fmt.Sprint("h", i), []string{"all"}, 1})
		})
	}
	broad := datastore.Condition{Field: "tag", Op: datastore.Equal, Values: []string{"all"}}
	narrow := datastore.Condition{Field: "host", Op: datastore.Equal, Values: []string{"h999"}}
	for _, q := range []datastore.Query{
		{Where: []datastore.Condition{broad, narrow}, Count: true},
		{Where: []datastore.Condition{broad}, After: "5", Limit: 1},
	} {
		tx := &countingTxn{Txn: snapshot(t, st)}
		if got, err := agents.Find(tx, q); len(got.Items) != 1 || tx.rows > 400 {
			t.Errorf("%+v: %d items from %d rows: %v", q, len(got.Items), tx.rows, err)
		}
	}
}

// racedStore runs another writer just before its first write.
type racedStore struct {
	store.Store
	other func()
}

func (s *racedStore) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	if mode != store.ReadOnly {
		s.other()
		s.other = func() {}
	}
	return s.Store.Begin(ctx, mode)
}

func TestRepairIndex(t *testing.T) {
	st := open(t)
	all := churn(t, rand.New(rand.NewPCG(3, 4)), st, 50)
	write(t, st, func(tx store.Txn) error {
		_, err := tx.DeletePrefix([]byte(datastore.IndexRows))
		return err
	})
	wantRepaired(t, st, lists.Map(all, idOf)...)
	wantRepaired(t, st)

	write(t, st, func(tx store.Txn) error {
		return errors.Join(
			tx.Put([]byte("i:agent:host:h:ghost"), nil),
			tx.Put([]byte("i:agent:host:h:comes"), nil),
			tx.Put(agents.Key("goes"), []byte(`{"ID":"goes"}`)))
	})
	raced := &racedStore{st, func() {
		write(t, st, func(tx store.Txn) error {
			return errors.Join(agents.Put(tx, agent{ID: "comes", Host: "h"}), agents.Delete(tx, "goes"))
		})
	}}
	wantRepaired(t, raced, "comes", "ghost", "goes")
	wantRepaired(t, st)
}

// Any id and any value can be stored, and a condition finds the item just if it holds.
func FuzzKeys(f *testing.F) {
	longest := strings.Repeat(":", datastore.MaxValue)
	f.Add("", "a:b", "a")
	f.Add("i:agent:%", "a:", "a%3")
	f.Add(strings.Repeat("é", 512), longest, longest)
	f.Add("x", strings.Repeat(":", 60_000), longest)
	st := open(f)
	f.Fuzz(func(t *testing.T, id, host, asked string) {
		if len(id) > 1024 || len(asked) > datastore.MaxValue {
			t.Skip()
		}
		a := agent{ID: strings.ToValidUTF8(id, "?"), Host: strings.ToValidUTF8(host, "?")}
		tx, err := st.Begin(t.Context(), store.ReadWrite)
		must(t, err)
		defer tx.Abort()
		must(t, agents.Put(tx, a))
		for _, op := range []datastore.Op{datastore.Equal, datastore.HasPrefix} {
			c := datastore.Condition{Field: "host", Op: op, Values: []string{asked}}
			got, err := agents.Find(tx, datastore.Query{Where: []datastore.Condition{c}})
			if err != nil || (len(got.Items) == 1) != holds(a, c) {
				t.Errorf("test %d finds %d items: %v", op, len(got.Items), err)
			}
		}
	})
}
