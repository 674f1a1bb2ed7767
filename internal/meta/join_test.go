package meta

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func TestJoin(t *testing.T) {
	w := newWorld(t)
	first := w.join("n1", 2, 101)
	if eff := w.do(first); eff.Void != "" || eff.Join == nil || *eff.Join != (Join{"n1", storeID(101), storeID(1)}) {
		t.Fatalf("got %+v", eff)
	}
	w.voided(VoidNumber, first)                // the same JOIN lands twice
	w.voided(VoidNumber, w.join("n1", 1, 1))   // an old one never comes back (M18)
	w.voided(VoidNumber, w.join("n1", 4, 102)) // not the next
	w.voided(VoidNumber, w.join("n1", 1<<64-1, 102))
	w.voided(VoidMember, w.join("n9", 1, 102)) // no member
	w.voided(VoidMember, w.join("", 1, 102))   // nobody
	for name, forge := range map[string]func(*metapb.Join){
		"another node's":    func(j *metapb.Join) { j.Node = "n2"; j.Number = 2 },
		"another number":    func(j *metapb.Join) { *j = *w.join("n1", 4, 102); j.Number = 3 },
		"another store":     func(j *metapb.Join) { id := storeID(103); j.StoreId = id[:] },
		"another mask key":  func(j *metapb.Join) { j.MaskKey = make([]byte, 32) },
		"not by the store":  func(j *metapb.Join) { j.Signature = j.MemberSignature },
		"not by the member": func(j *metapb.Join) { j.MemberSignature = j.Signature },
		"by another member": func(j *metapb.Join) {
			*j = *NewJoin(w.cfg.ClusterID, 0, "n1", 3, storeKeys(102), keyOf("n2"))
		},
		"another partition's": func(j *metapb.Join) { *j = *NewJoin(w.cfg.ClusterID, 1, "n1", 3, storeKeys(102), keyOf("n1")) },
		"another cluster's":   func(j *metapb.Join) { *j = *NewJoin("other", 0, "n1", 3, storeKeys(102), keyOf("n1")) },
	} {
		t.Log(name)
		j := w.join("n1", 3, 102)
		forge(j)
		w.voided(VoidSignature, j)
	}
	for _, cut := range []func(*metapb.Join){
		func(j *metapb.Join) { j.StoreId = j.StoreId[1:] }, func(j *metapb.Join) { j.MaskKey = nil },
		func(j *metapb.Join) { j.StoreId = make([]byte, len(j.StoreId)) }, // it would pass for no store
	} {
		j := w.join("n1", 3, 102)
		cut(j)
		w.voided(VoidMalformed, j)
	}
	if eff := w.do(w.join("n1", 3, 102)); eff.Void != "" { // a void one leaves no trace
		t.Fatal(eff.Void)
	}
	w.read(func(tx store.Txn) {
		in := must(Stores(tx, 0))(t)
		want := Store{ID: storeID(102), Number: 3, Mask: [32]byte(storeKeys(102).Mask.PublicKey().Bytes()), Since: w.off}
		if len(in) != 6 || in["n1"] != want || in["n2"].ID != storeID(2) {
			t.Errorf("stores %v", in)
		}
	})
}

// A new store is a change of holders, unless it continues in the directory of its predecessor, which signs that. A
// first store replaces nobody.
func TestHoldersChange(t *testing.T) {
	w := newWorld(t)
	holders := func() (changed, since int64) {
		w.read(func(tx store.Txn) {
			changed, since = must(ReadHead(tx, 0))(t).HoldersChangedAt, must(Stores(tx, 0))(t)["n1"].Since
		})
		return changed, since
	}
	check := func(what string, changed, since int64) {
		t.Helper()
		if c, s := holders(); c != changed || s != since {
			t.Errorf("%s: changed at %d, the directory since %d; want %d and %d", what, c, s, changed, since)
		}
	}
	check("first stores", 0, 0)
	next := func(number uint64, store, before int) *metapb.Join {
		j := w.join("n1", number, store)
		SignContinuation(w.cfg.ClusterID, 0, j, storeKeys(before))
		return j
	}
	w.voided(VoidSignature, next(2, 101, 2)) // another node's store
	w.do(next(2, 101, 1))
	check("a store goes on", 0, 0)
	w.voided(VoidSignature, next(3, 102, 1)) // not the one before
	w.do(w.join("n1", 3, 102))
	at := w.off
	check("another directory", at, at)
	w.do(next(4, 103, 102))
	check("a store goes on there", at, at)
	w.do(must(w.cfg.Sign(keyOf("operator-1"), w.cfg))(t))
	check("the next CONFIG", w.off, at)
}

// A node that joins for ever leaves no more rows or bytes than one that joins once.
func TestJoinsDoNotAddUp(t *testing.T) {
	w := newWorld(t)
	size := func() (rows, bytes int) {
		for k, v := range w.dump() {
			rows, bytes = rows+1, bytes+len(k)+len(v)
		}
		return rows, bytes
	}
	w.do(w.join("n1", 2, 102))
	rows, bytes := size()
	for i := range 100 {
		w.do(w.join("n1", uint64(3+i), 101+i%2))
	}
	if r, b := size(); r != rows || b > bytes+4 { // numbers and offsets grow by a byte
		t.Errorf("%d rows of %d bytes, were %d of %d", r, b, rows, bytes)
	}
}

func TestFirstJoinReplacesNothing(t *testing.T) {
	w := bareWorld(t)
	w.do(first(&w.cfg))
	w.voided(VoidNumber, w.join("n1", 2, 1))
	if eff := w.do(w.join("n1", 1, 1)); eff.Void != "" || eff.Join.Replaces != (dsv.StoreID{}) {
		t.Fatalf("got %+v", eff)
	}
}

func TestBeforeConfigEverythingIsVoid(t *testing.T) {
	w := bareWorld(t)
	for _, body := range []any{&metapb.Barrier{}, w.join("n1", 1, 1), w.commitOf(w.begin([]*metapb.Op{w.op(put, "A")})), &metapb.Setting{}} {
		w.voided(VoidUnconfigured, body)
	}
	w.voided(VoidUnreadable, nil)
	w.read(func(tx store.Txn) {
		if _, ok, err := ReadConfig(tx, 0); ok || err != nil {
			t.Fatalf("config %v %v", ok, err)
		}
		if _, ok, err := LookupSecret(tx, 0, path("A")); ok || err != nil {
			t.Fatalf("secret %v %v", ok, err)
		}
		if l, more, err := List(tx, 0, ListQuery{NS: ns(testNS)}); l != nil || more || err != nil {
			t.Fatalf("list %v %v", l, err)
		}
	})
}

// A holder that was removed may still serve reads, so its row stays, also in a rebuilt log. Only a restore from backups
// forgets it.
func TestStoresOfRemovedMembers(t *testing.T) {
	w := newWorld(t)
	change := func(next Config) {
		t.Helper()
		pb := must(next.Sign(keyOf("operator-1"), w.cfg))(t)
		if eff := w.do(pb); eff.Void != "" {
			t.Fatal(eff.Void)
		}
		w.cfg = next
	}
	stores := func() (s map[dsv.NodeID]Store) {
		w.read(func(tx store.Txn) { s = must(Stores(tx, 0))(t) })
		return s
	}
	rebuilt := func(c Config) Config {
		c.Generation, c.Starts = c.Generation+1, make([]LogStart, c.Partitions+1)
		for i := range c.Starts {
			c.Starts[i].Next = 1
		}
		w.off = int64(c.Generation)*dsv.LogPlaces - 1
		return c
	}
	holder := w.cfg.Holders[0][0]
	spare := w.cfg.Members[slices.IndexFunc(w.cfg.Members, func(m dsv.NodeID) bool { return w.cfg.Rank(0, m) < 0 })]
	next, _, err := w.cfg.AssignLearners(holder, spare)
	if err != nil {
		t.Fatal(err)
	}
	change(next)
	change(w.cfg.RemoveMember(holder))
	gone := Store{Number: 1, Since: w.off, Retired: true}
	if s := stores(); s[holder] != gone {
		t.Errorf("removed: %+v", s[holder])
	}
	change(rebuilt(w.cfg))
	if s := stores(); s[holder] != gone || len(s) != len(w.cfg.Members)+1 {
		t.Errorf("a log made anew: %+v", s)
	}
	restored := rebuilt(w.cfg)
	restored.MemberKeys = slices.Clone(restored.MemberKeys)
	for i, m := range restored.Members {
		restored.MemberKeys[i] = publicOf("new " + string(m))
	}
	change(restored)
	if s := stores(); len(s) != 0 {
		t.Errorf("made again from backups: %+v", s)
	}
}
