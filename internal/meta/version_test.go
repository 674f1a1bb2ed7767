package meta

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

const (
	create   = metapb.OpKind_CREATE
	update   = metapb.OpKind_UPDATE
	put      = metapb.OpKind_PUT
	del      = metapb.OpKind_DELETE
	undelete = metapb.OpKind_UNDELETE
	destroy  = metapb.OpKind_DESTROY
	keep     = metapb.OpKind_KEEP
)

func TestPreconditionsByKind(t *testing.T) {
	w := newWorld(t)
	// Never there.
	w.refused(dsv.CodeNotFound, update, "A")
	w.refused(dsv.CodeNotFound, del, "A")
	w.refused(dsv.CodeNotFound, undelete, "A")
	w.refused(dsv.CodeNotFound, destroy, "A", all)
	w.refused(dsv.CodeNotFound, destroy, "A", named(1))
	w.refused(dsv.CodeVersionMismatch, create, "A", ifv(1))
	w.refused(dsv.CodeVersionMismatch, put, "A", ifv(1))
	// Live.
	w.ok(create, "A", ifv(0))
	w.refused(dsv.CodeExists, create, "A")
	w.refused(dsv.CodeExists, undelete, "A")
	w.refused(dsv.CodeNotFound, destroy, "A", named(1, 2))
	w.refused(dsv.CodeNotFound, destroy, "A", named(0))
	w.refused(dsv.CodeVersionMismatch, update, "A", ifv(0))
	w.refused(dsv.CodeVersionMismatch, update, "A", ifv(2))
	w.refused(dsv.CodeVersionMismatch, put, "A", ifv(0))
	w.refused(dsv.CodeVersionMismatch, del, "A", ifv(2))
	w.refused(dsv.CodeVersionMismatch, destroy, "A", all, ifv(2))
	w.ok(update, "A", ifv(1))
	w.ok(put, "A", ifv(2))
	// Deleted.
	w.ok(del, "A", ifv(3))
	w.refused(dsv.CodeNotFound, del, "A")
	w.refused(dsv.CodeNotFound, update, "A")
	w.refused(dsv.CodeVersionMismatch, create, "A", ifv(3)) // ifv is of the live one
	w.refused(dsv.CodeVersionMismatch, undelete, "A", ifv(3))
	w.ok(undelete, "A", ifv(0))
	w.ok(del, "A")
	w.ok(destroy, "A", named(3), ifv(0))
	w.refused(dsv.CodeDestroyed, undelete, "A")
	w.ok(put, "A", ifv(0))
	if n := w.secret("A").LastVersion; n != 4 {
		t.Fatalf("%d versions, want 4", n)
	}
}

func TestNumbersGoOnAfterDeleteAndDestroy(t *testing.T) {
	w := newWorld(t)
	next := uint64(1)
	grow := func(kind metapb.OpKind) {
		t.Helper()
		if r := w.ok(kind, "A"); r.Version != next {
			t.Fatalf("%v made version %d, want %d", kind, r.Version, next)
		}
		next++
	}
	grow(create)
	grow(update)
	w.ok(del, "A")
	grow(create)
	if r := w.ok(destroy, "A", all); r.Version != 3 || r.ValidToUs == 0 {
		t.Fatalf("destroy all: %+v", r)
	}
	w.refused(dsv.CodeNotFound, update, "A")
	grow(create)
	w.ok(del, "A")
	grow(put)
	grow(put)
	for n := uint64(1); n < next; n++ {
		if v := w.version("A", n); v.Destroyed != (n <= 3) || v.Live() != (n == next-1) {
			t.Errorf("version %d: %+v", n, v)
		}
	}
}

// names makes cmp.Diff compare versions.
var names = cmp.Options{cmp.AllowUnexported(dsv.Namespace{}, dsv.Key{}), cmpopts.EquateEmpty(), cmpopts.IgnoreUnexported(Version{}),
	cmpopts.IgnoreFields(Version{}, "Last")}

func TestIntervals(t *testing.T) {
	w := newWorld(t)
	ivs := func(n uint64) []Interval { t.Helper(); return w.version("A", n).Intervals }
	want := func(n uint64, want ...Interval) {
		t.Helper()
		if got := ivs(n); !slices.EqualFunc(got, want, func(a, b Interval) bool { return a.From == b.From && a.To == b.To }) {
			t.Fatalf("version %d: %v, want %v", n, got, want)
		}
	}
	w.passE(10 * second)
	w.ok(create, "A") // at T
	a := w.now
	want(1, Interval{From: a, To: 0})
	w.pass(second)
	r := w.ok(update, "A")
	b := w.now
	if want(1, Interval{From: a, To: b}); r.ValidFromUs != b || r.ValidToUs != 0 {
		t.Fatalf("result %+v", r)
	}
	want(2, Interval{From: b, To: 0})
	// The broker's clock stands still or goes back: boundary + 1.
	w.now = start
	w.ok(update, "A")
	want(2, Interval{From: b, To: b + 1})
	w.now = start
	r = w.ok(del, "A")
	if want(3, Interval{From: b + 1, To: b + 2}); r.ValidToUs != b+2 || r.ValidFromUs != 0 || r.Version != 3 {
		t.Fatalf("result %+v", r)
	}
	w.now = start
	w.ok(undelete, "A")
	want(3, Interval{From: b + 1, To: b + 2}, Interval{From: b + 3, To: 0})
	w.now = b + 20*second
	w.do(&metapb.Barrier{})
	w.ok(del, "A")
	c := w.now
	want(3, Interval{From: b + 1, To: b + 2}, Interval{From: b + 3, To: c})
	w.ok(undelete, "A")
	d := w.now
	w.ok(put, "A")
	e := w.now
	want(3, Interval{From: b + 1, To: b + 2}, Interval{From: b + 3, To: c}, Interval{From: d, To: e})
	want(4, Interval{From: e, To: 0})
	if s := w.secret("A"); !proto.Equal(s, &metapb.SecretRow{LastVersion: 4, Live: true, BoundaryUs: e, ChangedOffset: w.off}) {
		t.Fatalf("secret %+v", s)
	}
	w.read(func(tx store.Txn) {
		for _, c := range []struct {
			t int64
			n uint64 // 0 = none
		}{{0, 0}, {a - 1, 0}, {a, 1}, {b - 1, 1}, {b, 2}, {b + 1, 3}, {b + 2, 0}, {b + 3, 3}, {c - 1, 3}, {c, 0}, {d, 3}, {e - 1, 3}, {e, 4}, {e + 1<<50, 4}} {
			v, ok, err := AsOf(tx, w.p, path("A"), c.t)
			if err != nil || ok != (c.n > 0) || v.Number != c.n {
				t.Errorf("as of a%+d: version %d %v %v, want %d", c.t-a, v.Number, ok, err, c.n)
			}
		}
		vs := must(History(tx, w.p, path("A"), nil))(t)
		if ivs, author := vs[2].Intervals, vs[2].Author; ivs[0].DeletedBy != author || ivs[0].UndeletedBy != "" || ivs[1].UndeletedBy != author {
			t.Errorf("the intervals name other authors than %q: %+v", author, ivs)
		}
		if len(vs) != 4 || vs[2].Number != 3 || len(vs[2].Intervals) != 3 {
			t.Errorf("history %+v", vs)
		}
	})
}

func TestAVersionKeepsItsOwnFacts(t *testing.T) {
	w := newWorld(t)
	w.passE(7 * second)
	id := w.begin([]*metapb.Op{w.op(create, "A", func(o *metapb.Op) { o.PaddedSize = 96 })}, func(p *metapb.Prepare) { p.RequestedAtUs = 42 })
	digests := w.txs[id].prepare.GetOps()[0].GetDigests()
	w.end(id)
	h, got := w.head(), w.version("A", 1)
	want := Version{
		Path: path("A"), Number: 1, ShareSet: dsv.ShareSet{Tx: id}, Intervals: []Interval{{From: h.T}}, RequestedAt: 42,
		Author: "alice", PaddedSize: 96, Digests: digests, CommittedOffset: w.off, ShareSetE: h.E, Holders: []uint32{0, 1, 2, 3},
	}
	if diff := cmp.Diff(want, got, names); diff != "" {
		t.Fatal(diff)
	}
	w.read(func(tx store.Txn) {
		if v, ok, err := Newest(tx, w.p, path("A")); err != nil || !ok || v.ShareSet != got.ShareSet {
			t.Fatalf("newest %+v %v %v", v, ok, err)
		}
	})
	w.ok(del, "A")
	w.read(func(tx store.Txn) {
		if _, ok, err := Newest(tx, w.p, path("A")); ok || err != nil {
			t.Fatalf("newest of a deleted secret: %v %v", ok, err)
		}
	})
}

func TestDestroy(t *testing.T) {
	w := newWorld(t)
	w.ok(create, "A")
	w.ok(update, "A")
	w.ok(update, "A")
	sets := func(ns ...uint64) (out []dsv.ShareSet) {
		for _, n := range ns {
			out = append(out, w.version("A", n).ShareSet)
		}
		return out
	}
	gone := func(want []dsv.ShareSet, change func(*metapb.Op)) Decision {
		t.Helper()
		d := w.one(destroy, "A", change)
		if d.Status.State != TxCommitted || !cmp.Equal(d.Ops[0].DestroyedSets, want) {
			t.Fatalf("gone %v, want %v", d.Ops[0].DestroyedSets, want)
		}
		if w.secret("A").ChangedOffset != w.off {
			t.Fatal("a destroy is no change")
		}
		return d
	}
	// An old one does not touch the live interval.
	d := gone(sets(1), named(1))
	if v := w.version("A", 1); !v.Destroyed || v.Digests != nil || v.Holders != nil || len(v.Intervals) != 1 || v.Author != "alice" {
		t.Fatalf("version 1: %+v", v)
	}
	if !w.secret("A").Live || d.Ops[0].Version != 1 || d.Status.Results[0].ValidToUs != 0 {
		t.Fatalf("live interval touched: %+v", d)
	}
	gone(nil, named(1)) // again
	if d := gone(sets(3), named(1, 3)); d.Status.Results[0].ValidToUs != w.now || d.Ops[0].Version != 3 {
		t.Fatalf("naming the live one: %+v", d.Status.Results)
	}
	if s := w.secret("A"); s.Live || s.BoundaryUs != w.now {
		t.Fatalf("secret %+v", s)
	}
	for _, want := range [][2]uint64{{0, 3}, {3, 3}, {3, 4}} { // the second time there is nothing left
		if want[1] > 3 {
			w.ok(create, "A")
		}
		if o := gone(nil, all).Ops[0]; !o.RangeDestroyed || o.DestroyedAfter != want[0] || o.Version != want[1] {
			t.Fatalf("gone above %d up to %d, want %v", o.DestroyedAfter, o.Version, want)
		}
	}
	if v := w.version("A", 4); !v.Destroyed || v.Digests != nil || v.Live() {
		t.Fatalf("version 4: %+v", v)
	}
	w.refused(dsv.CodeDestroyed, undelete, "A")
	w.read(func(tx store.Txn) {
		if sets, err := ShareSets(tx, 0, path("A"), 1, 2); err != nil || len(sets) != 2 || sets[0] != w.version("A", 2).ShareSet {
			t.Fatalf("share sets above 1: %v %v", sets, err)
		}
	})
	w.read(func(tx store.Txn) {
		if vs, next, err := Versions(tx, 0, nil, 100); len(vs) != 4 || next != nil || err != nil {
			t.Fatalf("versions: %v %v", vs, err)
		}
		page, next, err := Versions(tx, 0, nil, 3)
		if len(page) != 3 || next == nil || err != nil {
			t.Fatalf("the first page of versions: %v %v", page, err)
		}
		if rest, next, err := Versions(tx, 0, next, 3); len(rest) != 1 || next != nil || err != nil {
			t.Fatalf("the second page of versions: %v %v", rest, err)
		}
		if v, ok, err := AsOf(tx, w.p, path("A"), w.version("A", 2).Intervals[0].From); err != nil || !ok || !v.Destroyed {
			t.Fatalf("as of a destroyed one: %+v %v", v, err)
		}
	})
}
