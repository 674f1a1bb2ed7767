package meta

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/long"
)

func (w *world) outcome(caller, key string) (id dsv.TxID, s TxStatus, ok bool) {
	w.t.Helper()
	w.read(func(tx store.Txn) {
		var err error
		if id, ok, err = LookupIdempotencyKey(tx, w.p, ns(testNS), caller, key); err != nil {
			w.t.Fatal(err)
		}
		if ok {
			s = must(LookupTx(tx, id))(w.t)
		}
	})
	return id, s, ok
}

func TestIdempotencyKeyAnswersOnce(t *testing.T) {
	w := newWorld(t)
	first := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
	if id, s, ok := w.outcome("alice", "k"); !ok || id != first.Tx || s.State != TxCommitted || s.Results[0].Version != 1 || len(s.Shapes) != 1 {
		t.Fatalf("kept %v %+v", ok, s)
	}
	again := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
	if s := again.Status; s.State != TxRejected || s.Code != CodeDuplicate || s.DuplicateOf != first.Tx || s.FailedOp != 0 {
		t.Fatalf("again: %+v", s)
	}
	// Another caller, another namespace's key and no key are other requests.
	for _, c := range []func(*metapb.Prepare){
		func(p *metapb.Prepare) { p.IdempotencyKey, p.Caller = "k", "bob" },
		func(p *metapb.Prepare) { p.IdempotencyKey, p.Caller = "ek", "alic" },
		func(p *metapb.Prepare) { p.IdempotencyKey = "" },
		func(p *metapb.Prepare) { p.IdempotencyKey = "" },
		func(p *metapb.Prepare) {
			p.IdempotencyKey, p.Namespace = "k", "team"
		},
	} {
		if d := w.run([]*metapb.Op{w.op(put, "A")}, c); d.Status.State != TxCommitted {
			t.Fatalf("got %+v", d.Status)
		}
	}
	if n := w.secret("A").LastVersion; n != 5 {
		t.Fatalf("%d versions, want 5", n)
	}
}

func TestIdempotencyKeyWithAnotherShape(t *testing.T) {
	w := newWorld(t)
	w.ok(create, "A")
	first := w.run([]*metapb.Op{w.op(destroy, "A", named(1), ifv(1))}, idem("k"))
	for name, op := range map[string]*metapb.Op{
		"key": w.op(destroy, "B", named(1), ifv(1)), "kind": w.op(put, "A", ifv(1)), "if_version": w.op(destroy, "A", named(1), ifv(2)),
		"no if_version": w.op(destroy, "A", named(1)), "if_version 0": w.op(destroy, "A", named(1), ifv(0)),
		"versions": w.op(destroy, "A", named(1, 2), ifv(1)), "all": w.op(destroy, "A", all, ifv(1)),
	} {
		if s := w.run([]*metapb.Op{op}, idem("k")).Status; s.State != TxRejected || s.Code != dsv.CodeIdempotencyReuse || s.DuplicateOf != first.Tx {
			t.Errorf("another %s: %+v", name, s)
		}
	}
	if s := w.run([]*metapb.Op{w.op(destroy, "A", named(1), ifv(1)), w.op(put, "B")}, idem("k")).Status; s.Code != dsv.CodeIdempotencyReuse {
		t.Errorf("another length: %+v", s)
	}
	if s := w.run([]*metapb.Op{w.op(destroy, "A", named(1), ifv(1))}, idem("k")).Status; s.Code != CodeDuplicate {
		t.Errorf("the same: %+v", s)
	}
	w.run([]*metapb.Op{w.op(put, "B")}, idem("plain"))
	if s := w.run([]*metapb.Op{w.op(put, "B", ifv(0))}, idem("plain")).Status; s.Code != dsv.CodeIdempotencyReuse {
		t.Errorf("if_version 0 is not none: %+v", s)
	}
}

// The tries of one request can come in any order. A caller who was refused must not find it done later.
func TestRefusalsAreKept(t *testing.T) {
	w := newWorld(t)
	ops := func() []*metapb.Op { return []*metapb.Op{w.op(update, "A")} }
	first := w.run(ops(), idem("k")) // 404
	w.ok(create, "A")
	if s := w.run(ops(), idem("k")).Status; s.State != TxRejected || s.DuplicateOf != first.Tx {
		t.Fatalf("judged anew: %+v", s)
	}
}

func TestUnchangedIsKeptAndAnsweredOnce(t *testing.T) {
	w := newWorld(t)
	w.ok(create, "A")
	unchanged := func(key string, v uint64) Decision {
		t.Helper()
		return w.run([]*metapb.Op{w.op(keep, "A", keeping(v))}, idem(key))
	}
	first := unchanged("k", 1)
	if id, s, ok := w.outcome("alice", "k"); !ok || id != first.Tx || !s.Results[0].Unchanged || s.Results[0].Version != 1 {
		t.Fatalf("kept %v %+v", ok, s)
	}
	if s := unchanged("k", 1).Status; s.State != TxRejected || s.Code != CodeDuplicate || s.DuplicateOf != first.Tx {
		t.Fatalf("unchanged again: %+v", s)
	}
	if s := w.run([]*metapb.Op{w.op(update, "A")}, idem("k")).Status; s.Code != CodeDuplicate || s.DuplicateOf != first.Tx {
		t.Fatalf("commit after unchanged: %+v", s)
	}
	committed := w.run([]*metapb.Op{w.op(update, "A")}, idem("c"))
	if s := unchanged("c", 2).Status; s.State != TxRejected || s.Code != CodeDuplicate || s.DuplicateOf != committed.Tx {
		t.Fatalf("unchanged after commit: %+v", s)
	}
	// Two at one time with one key: the first decision has it.
	a := w.begin([]*metapb.Op{w.op(update, "A")}, idem("two"))
	b := w.begin([]*metapb.Op{w.op(update, "A")}, idem("two"))
	if d := w.end(b); d.Status.State != TxCommitted {
		t.Fatal(d.Status)
	}
	if d := w.end(a); d.Status.DuplicateOf != b {
		t.Fatal(d.Status)
	}
}

// An answer is kept for a day at least, whatever the pace of the log, and in a
// quiet partition for months: that is why a key is never for another request.
func TestAnswersAreKeptForADayAtLeast(t *testing.T) {
	long.Only(t)
	for pace, days := range map[int64]int64{4 * second: 1, MaxStep: 1, minute: 1, hour: 90} {
		w := newWorld(t)
		w.quick = true
		first := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
		for left := days*24*hour - minute; left > 0; left -= pace {
			w.pass(pace)
			w.do(&metapb.Barrier{})
		}
		if d := w.run([]*metapb.Op{w.op(put, "A")}, idem("k")); d.Status.DuplicateOf != first.Tx {
			t.Errorf("a record every %d s, %d days later: %+v", pace/second, days, d.Status)
		}
	}
}

func TestOutcomesAreForgottenAfterADay(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	first := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
	left := first.Tx.T0 + 24*hour - w.head().E
	w.passE(left)
	if s := w.status(first.Tx); s.State != TxCommitted {
		t.Fatalf("at T0 + 24 h: %v", s.State)
	}
	if d := w.run([]*metapb.Op{w.op(put, "B")}, idem("k")); d.Status.State != TxCommitted {
		t.Fatalf("the key is taken for ever: %+v", d.Status) // run moved E beyond
	}
	if s := w.status(first.Tx); s.State != TxForgotten {
		t.Fatalf("after T0 + 24 h: %v", s.State)
	}
	w.voided(VoidLate, w.commitOf(first.Tx))
	w.quick = false
	w.passE(3 * second)
	rows := w.dump()
	if _, ok := rows[string(txKey(first.Tx))]; ok {
		t.Fatal("a forgotten outcome has a row")
	}
	if id, _, ok := w.outcome("alice", "k"); !ok || id == first.Tx {
		t.Fatal("the sweep took the key of a later transaction")
	}
	w.passE(24 * hour)
	w.passE(10 * second)
	for k := range w.dump() {
		if kind := k[3]; kind == kindTx || kind == kindIdem {
			t.Fatalf("left: %q", k)
		}
	}
	if w.secret("A").LastVersion != 1 || w.secret("B").LastVersion != 1 {
		t.Fatal("forgetting touched a secret")
	}
}

// Between two garbage collections, an outcome is forgotten though its row is there. Its key is free, and the next
// collection must not take the key from the transaction that has it by then.
func TestForgottenBeforeItIsCollected(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	w.ok(put, "A")
	w.passE(second / 2)
	old := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
	w.passE(24*hour - w.head().E + second/10) // collects the first, and not again for a second
	w.passE(second/2 - second/20)
	w.quick = false
	if _, ok := w.dump()[string(txKey(old.Tx))]; !ok || w.status(old.Tx).State != TxForgotten {
		t.Fatalf("the test does not get there: %v %v", ok, w.status(old.Tx).State)
	}
	if _, _, ok := w.outcome("alice", "k"); ok {
		t.Fatal("a forgotten outcome answers")
	}
	d := w.run([]*metapb.Op{w.op(put, "A")}, idem("k"))
	if d.Status.State != TxCommitted {
		t.Fatalf("the key is not free: %+v", d.Status)
	}
	w.passE(2 * second)
	if _, ok := w.dump()[string(txKey(old.Tx))]; ok {
		t.Fatal("not swept")
	}
	if id, _, ok := w.outcome("alice", "k"); !ok || id != d.Tx {
		t.Fatal("the sweep took the key of a later transaction")
	}
}

func TestForgettingIsBoundedPerRecord(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	const n = 3*cleanupsPerRecord + 5
	for i := range n {
		id := w.begin([]*metapb.Op{w.op(put, "A")}, idem(string(rune('a'+i%26))+string(rune('a'+i/26))))
		w.now -= 1000
		w.do(w.commitOf(id))
	}
	count := func() (c int) {
		w.read(func(tx store.Txn) { c = must(tx.Count(rowKey(0, kindTx, 0)))(t) })
		return c
	}
	w.passE(24*hour - w.head().E)
	if count() != n {
		t.Fatalf("%d outcomes, want %d", count(), n)
	}
	w.quick = false
	w.passE(2 * second)
	got := []int{count()}
	for range 4 {
		w.do(nil)
		got = append(got, count())
	}
	for i, c := range got {
		if want := max(n-(i+1)*cleanupsPerRecord, 0); c != want {
			t.Fatalf("outcomes left record by record: %v", got)
		}
	}
}

// walked is a transaction that counts the removed rows which its scans of
// transactions begin below: an ordered store walks over them.
type walked struct {
	store.Txn
	removed *[]string
	over    *int
}

func (t walked) Delete(key []byte) (int, error) {
	if key[3] == kindTx {
		*t.removed = append(*t.removed, string(key))
	}
	return t.Txn.Delete(key)
}

func (t walked) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	for _, k := range *t.removed {
		if string(prefix) == string(rowKey(0, kindTx, 0)) && k >= string(page.From) {
			*t.over++
		}
	}
	return t.Txn.Scan(prefix, page)
}

// Under steady load for more than a day, a garbage collection does not scan what earlier ones have removed.
func TestGCDoesNotWalkOverWhatIsRemoved(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	var removed []string
	var over int
	steady := func() {
		for range 1000 { // 10 transactions a second
			w.pass(second / 10)
			id := w.txid()
			w.prepare(id, []*metapb.Op{w.op(put, "A")})
			w.off++
			w.write(func(tx store.Txn) {
				c := w.commitOf(id)
				in := Input{Partition: w.p, Offset: w.off, AppendTime: w.now, Record: record(c), Commits: DecodeCommits(record(c), maxMembers, func(Root) bool { return true }, DecodePrepare)}
				if eff := must(Apply(walked{tx, &removed, &over}, in))(t); eff.Void != "" {
					t.Fatal(eff.Void)
				}
			})
		}
	}
	steady()
	w.passE(24*hour - 90*second)
	steady()
	if len(removed) < 800 || over > len(removed)/10 {
		t.Errorf("%d outcomes removed, %d walked over again", len(removed), over)
	}
	w.read(func(tx store.Txn) { must(0, AssertInvariants(tx, w.p))(t) })
}
