package meta

import (
	stdcmp "cmp"
	"crypto/sha256"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

func TestCommitIsVoid(t *testing.T) {
	w := newWorld(t)
	with := func(change func(*metapb.Commit)) *metapb.Commit {
		id := w.begin([]*metapb.Op{w.op(create, "A")})
		c := w.commitOf(id)
		change(c)
		return c
	}
	w.voided(VoidMalformed, &metapb.Commit{})
	w.voided(VoidMalformed, with(func(c *metapb.Commit) { c.Prepare = c.Prepare[:len(c.Prepare)-1] }))
	w.voided(VoidPreimage, with(func(c *metapb.Commit) { c.Preimage = nil }))
	w.voided(VoidPreimage, with(func(c *metapb.Commit) { c.Preimage[0]++ }))
	id := w.begin([]*metapb.Op{w.op(create, "A")})
	w.txs[id].preimage = make([]byte, 33)
	short := dsv.TxIDOf(0, id.T0, "n1", w.txs[id].preimage)
	w.txs[id].prepare.Txid = short.Bytes()
	w.voided(VoidPreimage, w.commitOf(id))

	id = w.begin([]*metapb.Op{w.op(create, "A")})
	if d := w.end(id); d.Status.State != TxCommitted {
		t.Fatalf("got %v", d.Status)
	}
	w.voided(VoidSeen, w.commitOf(id)) // again
	w.txs[id].prepare.Caller = "mallory"
	w.voided(VoidSeen, w.commitOf(id)) // another transaction under its txid
	id = w.begin([]*metapb.Op{w.op(create, "A")})
	if d := w.end(id); d.Status.State != TxRejected {
		t.Fatalf("got %v", d.Status)
	}
	w.voided(VoidSeen, w.commitOf(id))
}

// A COMMIT counts until E is 10 s above T0, and never again.
func TestCommitComesTooLate(t *testing.T) {
	for late, void := range map[int64]string{10 * second: "", 10*second + 1: VoidLate} {
		w := newWorld(t)
		id := w.begin([]*metapb.Op{w.op(put, "A")})
		w.now -= 1000
		w.passE(8 * second)
		w.pass(late - 8*second) // E includes the record itself
		if eff := w.do(w.commitOf(id)); eff.Void != void {
			t.Errorf("E - T0 = %d: %q, want %q", late, eff.Void, void)
		}
		if void != "" {
			w.voided(void, w.commitOf(id))
		}
	}
}

// A COMMIT counts under the CONFIG that its holders went by, and no other.
func TestCommitOfAnotherEpoch(t *testing.T) {
	w := newWorld(t)
	before, later := w.begin([]*metapb.Op{w.op(put, "A")}), w.begin([]*metapb.Op{w.op(put, "A")}, func(p *metapb.Prepare) { p.Epoch++ })
	w.voided(VoidEpoch, w.commitOf(later))
	next := w.cfg
	w.do(must(next.Sign(keyOf("operator-1"), w.cfg))(t))
	w.voided(VoidEpoch, w.commitOf(before))
	if eff := w.do(w.commitOf(later)); eff.Decided == nil {
		t.Error(eff.Void)
	}
}

func TestCommitNeedsWDistinctHoldersUnderTheirCurrentIds(t *testing.T) {
	stale, foreign := storeID(77), storeID(3)
	for name, c := range map[string]struct {
		good bool
		acks func(w *world) []*metapb.Ack
		void string // VoidAcks if it is left out
	}{
		"four":            {true, func(w *world) []*metapb.Ack { return w.acks(0, 1, 2, 3) }, ""},
		"other four":      {true, func(w *world) []*metapb.Ack { return w.acks(0, 1, 3, 4) }, ""},
		"five":            {true, func(w *world) []*metapb.Ack { return w.acks(0, 1, 2, 3, 4) }, ""},
		"none":            {false, func(*world) []*metapb.Ack { return nil }, ""},
		"three":           {false, func(w *world) []*metapb.Ack { return w.acks(0, 1, 2) }, ""},
		"one twice":       {false, func(w *world) []*metapb.Ack { return w.acks(0, 1, 2, 2) }, VoidMalformed},
		"not by rank":     {false, func(w *world) []*metapb.Ack { return w.acks(4, 3, 1, 0) }, VoidMalformed},
		"rank too high":   {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[3].Holder = 5; return a }, ""},
		"rank huge":       {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[3].Holder = 1<<32 - 1; return a }, VoidMalformed},
		"id never seen":   {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[3].StoreId = stale[:]; return a }, ""},
		"id of another":   {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[0].StoreId = a[1].StoreId; return a }, ""},
		"id cut":          {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[0].StoreId = foreign[:15]; return a }, ""},
		"no id":           {false, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3); a[0].StoreId = nil; return a }, ""},
		"one bad of five": {true, func(w *world) []*metapb.Ack { a := w.acks(0, 1, 2, 3, 4); a[0].StoreId = stale[:]; return a }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			id := w.begin([]*metapb.Op{w.op(metapb.OpKind_CREATE, "A")})
			commit := w.commitOf(id)
			commit.Acks = c.acks(w)
			if c.good {
				d := w.only(w.do(commit), id)
				counted := w.version("A", 1).Holders
				if d.Status.State != TxCommitted || len(counted) < 4 {
					t.Fatalf("got %+v, counted %v", d, counted)
				}
				for i := range counted[1:] {
					if counted[i] >= counted[i+1] {
						t.Fatalf("acks not by rank: %v", counted)
					}
				}
				return
			}
			w.voided(stdcmp.Or(c.void, VoidAcks), commit)
			if d := w.end(id); d.Status.State != TxCommitted { // with better ones
				t.Fatalf("got %+v", d)
			}
		})
	}
}

// An acknowledgement counts only with the signature of the store that it names, over this
// PREPARE in this cluster: a hostile node that lists others commits nothing.
func TestAcksAreSigned(t *testing.T) {
	for name, forge := range map[string]func(a, other *metapb.Ack, prepare [32]byte){
		"none":            func(a, _ *metapb.Ack, _ [32]byte) { a.Signature = nil },
		"another store's": func(a, other *metapb.Ack, _ [32]byte) { a.Signature = other.Signature },
		"of another PREPARE": func(a, _ *metapb.Ack, _ [32]byte) {
			s, _ := keysOf.Load(dsv.StoreID(a.StoreId))
			a.Signature = Acknowledge(fiveOfThree.ClusterID, s.(proof.Store), [32]byte{1})[0].Signature
		},
		"in another cluster": func(a, _ *metapb.Ack, prepare [32]byte) {
			s, _ := keysOf.Load(dsv.StoreID(a.StoreId))
			a.Signature = Acknowledge("other", s.(proof.Store), prepare)[0].Signature
		},
		"another place in the tree": func(a, _ *metapb.Ack, _ [32]byte) { a.Size = 2 },
	} {
		w := newWorld(t)
		id := w.begin([]*metapb.Op{w.op(metapb.OpKind_CREATE, "A")})
		commit := w.commitOf(id)
		forge(commit.Acks[0], commit.Acks[1], sha256.Sum256(commit.Prepare))
		w.unsigned = true
		if eff := w.do(commit); eff.Void != VoidAcks {
			t.Errorf("%s: void for %q", name, eff.Void)
		}
	}
}

func TestAcksOfAReplacedStoreCountNoMore(t *testing.T) {
	w := newWorld(t)
	id := w.begin([]*metapb.Op{w.op(metapb.OpKind_CREATE, "A")})
	commit := w.commitOf(id)
	first := w.cfg.HoldersOf(ns(testNS))[0]
	if eff := w.do(w.join(first, 2, 90)); eff.Void != "" {
		t.Fatal(eff.Void)
	}
	w.voided(VoidAcks, commit)
	now := storeID(90)
	commit.Acks[0].StoreId = now[:]
	if d := w.only(w.do(commit), id); d.Status.State != TxCommitted {
		t.Fatalf("under the new id: %v", d.Status)
	}
}

// The order of a COMMIT's verdicts: idempotency key, the operations in turn, each
// its precondition and then if_version.
func TestOrderOfChecks(t *testing.T) {
	w := newWorld(t)
	w.ok(metapb.OpKind_CREATE, "LIVE")
	w.run([]*metapb.Op{w.op(metapb.OpKind_CREATE, "X")}, idem("k"))
	for name, c := range map[string]struct {
		ops    []*metapb.Op
		key    string
		code   dsv.Code
		failed int
	}{
		"key before ops":      {[]*metapb.Op{w.op(create, "X")}, "k", CodeDuplicate, 0},
		"first op":            {[]*metapb.Op{w.op(create, "N"), w.op(update, "GONE"), w.op(create, "LIVE")}, "", dsv.CodeNotFound, 2},
		"its version":         {[]*metapb.Op{w.op(update, "LIVE", ifv(2)), w.op(create, "X")}, "", dsv.CodeVersionMismatch, 1},
		"kind before version": {[]*metapb.Op{w.op(create, "LIVE", ifv(7))}, "", dsv.CodeExists, 1},
		"delete of nothing":   {[]*metapb.Op{w.op(del, "GONE", ifv(1))}, "", dsv.CodeNotFound, 1},
	} {
		before := w.dump()
		id := w.begin(c.ops, idem(c.key))
		d := w.only(w.do(w.commitOf(id)), id)
		if d.Status.State != TxRejected || d.Status.Code != c.code || d.Status.FailedOp != c.failed || d.Status.Results != nil {
			t.Errorf("%s: %+v", name, d.Status)
		}
		after := w.dump()
		delete(after, string(txKey(id)))
		if !cmp.Equal(before, after) {
			t.Errorf("%s: a rejected batch changed rows: %s", name, cmp.Diff(before, after))
		}
	}
}

func TestBatchIsOnePointInTheOrder(t *testing.T) {
	w := newWorld(t)
	w.ok(metapb.OpKind_CREATE, "B")
	w.ok(metapb.OpKind_CREATE, "C")
	id := w.begin([]*metapb.Op{w.op(metapb.OpKind_CREATE, "A"), w.op(metapb.OpKind_UPDATE, "B"), w.op(metapb.OpKind_DELETE, "C")})
	d := w.end(id)
	if d.Status.State != TxCommitted || len(d.Ops) != 3 || len(d.Status.Results) != 3 {
		t.Fatalf("got %+v", d)
	}
	for i, want := range []struct {
		key     string
		version uint64
		shards  bool
	}{{"A", 1, true}, {"B", 2, true}, {"C", 1, false}} {
		o := d.Ops[i]
		if o.Path != path(want.key) || o.Version != want.version || HasShards(o.Kind) != want.shards ||
			o.ShareSet != (dsv.ShareSet{Tx: id, Op: uint16(i)}) || o.DestroyedSets != nil {
			t.Errorf("op %d: %+v", i, o)
		}
		if s := w.secret(want.key); s.ChangedOffset != w.off {
			t.Errorf("%s changed at %d", want.key, s.ChangedOffset)
		}
	}
	if v := w.version("B", 2); v.ShareSet != d.Ops[1].ShareSet || len(v.Digests) != w.cfg.Q.N {
		t.Errorf("version %+v", v)
	}
	if d.Status.Results[2].ValidToUs != w.now || d.Status.Results[0].ValidFromUs != w.now {
		t.Errorf("results %+v", d.Status.Results)
	}
}

// KEEP changes nothing and keeps the answer of an update that found its value.
func TestKeep(t *testing.T) {
	w := newWorld(t)
	w.refused(dsv.CodeVersionMismatch, keep, "A", keeping(1))
	w.ok(create, "A")
	w.refused(dsv.CodeVersionMismatch, keep, "A", keeping(2))
	w.refused(dsv.CodeVersionMismatch, keep, "A", keeping(0))
	w.refused(dsv.CodeVersionMismatch, keep, "A", keeping(1), ifv(2))
	before := w.secret("A")
	want := &metapb.OpResult{Key: "A", Kind: update, Version: 1, Unchanged: true}
	if got := w.ok(keep, "A", keeping(1), ifv(1)); !proto.Equal(got, want) {
		t.Fatalf("got %+v", got)
	}
	if !proto.Equal(w.secret("A"), before) {
		t.Fatal("it changed something")
	}
}
