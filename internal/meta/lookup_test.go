package meta

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func TestPartitionOfIsTheHashModP(t *testing.T) {
	for i := range 200 {
		n := ns(fmt.Sprintf("ns-%d/x", i))
		for _, p := range []int{1, 2, 3, 12, 997, 65535} {
			sum := sha256.Sum256([]byte(n.String()))
			want := new(big.Int).Mod(new(big.Int).SetBytes(sum[:]), big.NewInt(int64(p))).Int64()
			if got := PartitionOf(n, p); int64(got) != want {
				t.Fatalf("%s mod %d: %d, want %d", n, p, got, want)
			}
		}
	}
	if PartitionOf(ns("a"), 0) != 0 || PartitionOf(ns("a"), -1) != 0 {
		t.Error("no partitions")
	}
}

func TestListInByteOrderByPage(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	keys := []string{"A", "A-", "A.B", "AA", "B", "_", "a", "a1", "a2", "b"}
	for _, k := range []string{"b", "a2", "A.B", "_", "A", "a1", "B", "A-", "AA", "a"} {
		w.ok(create, k)
	}
	for _, k := range []string{"A-", "a1", "b"} {
		w.ok(del, k)
	}
	// Neighbours whose names begin alike.
	for _, space := range []string{"team", "team/app-2", "team/app/sub"} {
		id := w.begin([]*metapb.Op{w.op(create, "OTHER")}, func(p *metapb.Prepare) {
			p.Namespace = space
		})
		w.end(id)
	}
	live := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k == "A-" || k == "a1" || k == "b" })
	for _, c := range []struct {
		prefix, after string
		limit         int
		deleted       bool
		want          []string
		more          bool
	}{
		{"", "", 0, false, live, false},
		{"", "", 0, true, keys, false},
		{"", "", 3, false, []string{"A", "A.B", "AA"}, true},
		{"", "AA", 3, false, []string{"B", "_", "a"}, true},
		{"", "a", 3, false, []string{"a2"}, false},
		{"", "a", 1, false, []string{"a2"}, false}, // b is deleted
		{"", "a", 1, true, []string{"a1"}, true},
		{"A", "", 0, false, []string{"A", "A.B", "AA"}, false},
		{"A", "A", 1, false, []string{"A.B"}, true},
		{"A", "B", 5, false, nil, false},
		{"a", "B", 5, false, []string{"a", "a2"}, false},
		{"zz", "", 5, false, nil, false},
		{"", "", len(live), false, live, false},
	} {
		w.read(func(tx store.Txn) {
			got, more, err := List(tx, 0, ListQuery{NS: ns(testNS), Prefix: c.prefix, After: c.after, Limit: c.limit, Deleted: c.deleted})
			var names []string
			for _, l := range got {
				names = append(names, l.Key.String())
				s := w.secret(l.Key.String())
				if l.Version != 1 || l.Live != s.Live || l.Changed != s.ChangedOffset || l.Boundary != s.BoundaryUs {
					t.Errorf("%+v", l)
				}
			}
			if err != nil || more != c.more || !slices.Equal(names, c.want) {
				t.Errorf("prefix %q after %q limit %d: %v %v %v, want %v %v", c.prefix, c.after, c.limit, names, more, err, c.want, c.more)
			}
		})
	}
}

func TestPartitionsInOneStoreAreIndependent(t *testing.T) {
	cfg := fiveOfThree
	cfg.Partitions = 2
	config := first(&cfg)
	a := &world{t: t, st: newStore(t), cfg: cfg, off: -1, now: start}
	a.p = PartitionOf(ns(testNS), 2)
	a.do(config)
	for i, m := range cfg.Members {
		a.do(a.join(m, 1, i+1))
	}
	a.ok(create, "A")
	before, head := a.dump(), a.head()

	b := &world{t: t, st: a.st, cfg: cfg, off: -1, now: start + 5*second, p: 1 - a.p}
	b.do(config)
	b.do(b.join("n1", 1, 1))
	b.pass(3 * hour)
	b.do(&metapb.Barrier{})
	if a.head() != head {
		t.Fatal("a record of one partition moved the other's head")
	}
	for k, v := range before {
		if got := a.dump()[k]; got != v {
			t.Fatalf("row %q changed", k)
		}
	}
	if s := a.secret("A"); !s.Live {
		t.Fatalf("secret %+v", s)
	}
	a.read(func(tx store.Txn) {
		if err := AssertInvariants(tx, a.p); err != nil {
			t.Error(err)
		}
	})
	// Deleting Prefix leaves the other.
	a.write(func(tx store.Txn) {
		if err := store.Scan(tx, Prefix(b.p), func(row store.Row) error { _, err := tx.Delete(row.Key); return err }); err != nil {
			t.Fatal(err)
		}
		if h := must(ReadHead(tx, b.p))(t); h.Offset != -1 {
			t.Fatalf("head %+v", h)
		}
		if err := AssertInvariants(tx, a.p); err != nil {
			t.Error(err)
		}
	})
}

// Every fault that AssertInvariants promises to find, made by hand with the
// running digest kept right.
func TestAssertInvariantsBites(t *testing.T) {
	secret := func(f func(*metapb.SecretRow)) func(*testing.T, *machine) {
		return func(t *testing.T, m *machine) { edit(t, m, secretKey(0, path("A")), new(metapb.SecretRow), f) }
	}
	version := func(n uint64, f func(*metapb.VersionRow)) func(*testing.T, *machine) {
		return func(t *testing.T, m *machine) { edit(t, m, versionKey(0, path("A"), n), new(metapb.VersionRow), f) }
	}
	drop := func(key []byte) func(*testing.T, *machine) {
		return func(t *testing.T, m *machine) { must(0, m.remove(key, must(store.Value(m.tx, key))(t)))(t) }
	}
	for name, spoil := range map[string]func(*testing.T, *machine){
		"fewer versions":   secret(func(s *metapb.SecretRow) { s.LastVersion = 2 }),
		"more versions":    secret(func(s *metapb.SecretRow) { s.LastVersion = 4 }),
		"live":             secret(func(s *metapb.SecretRow) { s.Live = false }),
		"boundary":         secret(func(s *metapb.SecretRow) { s.BoundaryUs++ }),
		"changed":          secret(func(s *metapb.SecretRow) { s.ChangedOffset = 1 << 40 }),
		"gap":              drop(versionKey(0, path("A"), 2)),
		"no secret":        drop(secretKey(0, path("A"))),
		"open before last": version(2, func(v *metapb.VersionRow) { v.Interval.ToUs = 0 }),
		"overlap":          version(2, func(v *metapb.VersionRow) { v.Interval.ToUs++ }),
		"order":            version(2, func(v *metapb.VersionRow) { v.Interval.FromUs-- }),
		"empty interval":   version(1, func(v *metapb.VersionRow) { v.Interval.FromUs = v.Interval.ToUs }),
		"no interval":      version(1, func(v *metapb.VersionRow) { v.Interval = nil }),
		"live, destroyed":  version(3, func(v *metapb.VersionRow) { v.Destroyed = true }),
		"share set twice": func(t *testing.T, m *machine) {
			set := must(m.version(path("A"), 1))(t).row.GetShareSet()
			version(3, func(v *metapb.VersionRow) { v.ShareSet = set })(t, m)
		},
		"never swept":          func(_ *testing.T, m *machine) { m.head.ClearedUs += hour },
		"answer leads nowhere": func(t *testing.T, m *machine) { must(0, m.putRaw(idemKey(0, "a", "b", "c"), nil, make([]byte, 26)))(t) },
		"store without number": func(t *testing.T, m *machine) {
			row, old, err := get[metapb.StoresRow](m.tx, storesKey(0))
			must(0, err)(t)
			row.Stores[2].Number = 0
			must(0, m.put(storesKey(0), old, row))(t)
		},
		"digest":                func(_ *testing.T, m *machine) { m.sum.add(digest{1}) },
		"a row without digest":  func(t *testing.T, m *machine) { must(0, m.tx.Put(rowKey(0, 'z', 0), nil))(t) },
		"digest, highest digit": func(_ *testing.T, m *machine) { m.sum.sub(digest{0, 0, 0, 1 << 63}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.ok(create, "A")
			w.ok(update, "A")
			w.run([]*metapb.Op{w.op(update, "A")}, idem("k"))
			w.write(func(tx store.Txn) {
				m := &machine{tx: tx}
				_, err := m.loadHead()
				must(0, err)(t)
				spoil(t, m)
				must(0, m.storeHead())(t)
				if err := AssertInvariants(tx, 0); !errors.Is(err, ErrBroken) {
					t.Fatalf("AssertInvariants: %v", err)
				}
			})
		})
	}
}

// edit changes a row and the running digest with it.
func edit[M proto.Message](t *testing.T, m *machine, key []byte, row M, f func(M)) {
	t.Helper()
	old := must(store.Value(m.tx, key))(t)
	must(0, proto.Unmarshal(old, row))(t)
	f(row)
	must(0, m.put(key, old, row))(t)
}

func TestACorruptRowIsAnErrorNotAnAnswer(t *testing.T) {
	w := newWorld(t)
	w.ok(create, "A")
	id := w.begin([]*metapb.Op{w.op(update, "A")})
	seen := w.one(update, "A").Tx
	for name, key := range map[string][]byte{
		"head": headKey(0), "config": configKey(0), "stores": storesKey(0), "tx": txKey(seen),
		"secret": secretKey(0, path("A")), "version": versionKey(0, path("A"), 2),
	} {
		tx, err := w.st.Begin(context.Background(), store.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		must(0, tx.Put(key, []byte{0xff, 0xff}))(t)
		off := w.off
		apply := func(body any) error {
			off++
			_, err := Apply(tx, Input{Offset: off, AppendTime: w.now, Record: record(body)})
			return err
		}
		if err := apply(w.commitOf(id)); name != "tx" && !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: Apply says %v", name, err)
		}
		_, _, err1 := Newest(tx, 0, path("A"))
		_, err2 := LookupTx(tx, seen)
		_, _, err3 := ReadConfig(tx, 0)
		_, err4 := Stores(tx, 0)
		if err := errors.Join(err1, err2, err3, err4); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: the lookups say %v", name, err)
		}
		_ = tx.Abort()
	}
}

func TestErrorsOfTheStoreComeThrough(t *testing.T) {
	w := newWorld(t)
	w.ok(create, "A")
	id := w.begin([]*metapb.Op{w.op(update, "A")}, idem("k"))
	in := Input{Offset: w.off + 1, AppendTime: w.now, Record: record(w.commitOf(id))}
	broken := errors.New("broken disk")
	for n := 1; ; n++ {
		tx, err := w.st.Begin(context.Background(), store.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		f := &failing{Txn: tx, left: n, err: broken}
		_, err = Apply(f, in)
		_ = tx.Abort()
		if f.left > 0 {
			if err != nil || n < 12 {
				t.Fatalf("%d calls: %v", n, err)
			}
			break
		}
		if !errors.Is(err, broken) {
			t.Fatalf("call %d failed, Apply says %v", n, err)
		}
	}
	if d := w.end(id); d.Status.State != TxCommitted { // nothing stuck
		t.Fatal(d.Status)
	}
}

// failing is a transaction whose call number left fails.
type failing struct {
	store.Txn
	left int
	err  error
}

func (f *failing) fails() bool { f.left--; return f.left == 0 }

func (f *failing) Get(key []byte) ([]byte, error) {
	if f.fails() {
		return nil, f.err
	}
	return f.Txn.Get(key)
}

func (f *failing) Put(key, value []byte) error {
	if f.fails() {
		return f.err
	}
	return f.Txn.Put(key, value)
}

func (f *failing) Delete(key []byte) (int, error) {
	if f.fails() {
		return 0, f.err
	}
	return f.Txn.Delete(key)
}

func (f *failing) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	if f.fails() {
		return nil, false, f.err
	}
	return f.Txn.Scan(prefix, page)
}

func (f *failing) Commit() error { panic("Apply commits nothing") }
func (f *failing) Abort() error  { panic("Apply aborts nothing") }
