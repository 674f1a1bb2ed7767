package meta

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// second and start are log time in µs; start is the append time of CONFIG.
const (
	second = dsv.MicrosPerSecond
	minute = 60 * second
	hour   = 60 * minute
	start  = 1_700_000_000 * second
)

// newStore is an empty store.
func newStore(t testing.TB) store.Store {
	st := badger.OpenMemory()
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return st
}

// world is a store with one partition and its log, written record by record,
// each in a transaction of its own, with the invariants asserted after each.
type world struct {
	t   testing.TB
	st  store.Store
	cfg Config
	p   dsv.Partition
	off int64  // of the newest record
	now int64  // append time of the next record
	seq uint64 // of preimages and digests
	log []Input
	txs map[dsv.TxID]*begun

	quick    bool // do not assert the invariants, nor sign acknowledgements
	unsigned bool // acknowledgements are signed by the test itself
}

// keyring has the keys of numbered stores: int -> proof.Store. keysOf has them by id.
var keyring, keysOf sync.Map

func storeKeys(n int) proof.Store {
	if s, ok := keyring.Load(n); ok {
		return s.(proof.Store)
	}
	s := proof.NewStore(binary.BigEndian.AppendUint64(make([]byte, 24), uint64(n)))
	keyring.Store(n, s)
	keysOf.Store(s.ID, s)
	return s
}

func storeID(b byte) dsv.StoreID { return storeKeys(int(b)).ID }

// begun is a transaction that the log has not heard of.
type begun struct {
	preimage []byte
	prepare  *metapb.Prepare
}

// keyOf is the private key of a member or an operator.
func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicOf(name string) []byte { return keyOf(name).Public().(ed25519.PublicKey) }

var fiveOfThree = func() Config {
	c := Config{Members: []dsv.NodeID{"n1", "n2", "n3", "n4", "n5", "n6"}, Q: dsv.Quorum{K: 3, N: 5, W: 4}, Partitions: 1}
	first(&c)
	return c
}()

// bareWorld is an empty partition; newWorld has CONFIG at offset 0 and a JOIN
// of every member with storeID(1) for n1 and so on after it.
func bareWorld(t testing.TB) *world {
	t.Helper()
	return &world{t: t, st: newStore(t), cfg: fiveOfThree, off: -1, now: start}
}

func newWorld(t testing.TB) *world {
	t.Helper()
	return worldAt(t, format.Newest)
}

func worldAt(t testing.TB, level format.Level) *world {
	t.Helper()
	w := bareWorld(t)
	w.cfg.Level = level
	w.do(first(&w.cfg))
	for i, m := range w.cfg.Members {
		if eff := w.do(w.join(m, 1, i+1)); eff.Void != "" {
			t.Fatalf("JOIN of %s is void: %s", m, eff.Void)
		}
	}
	return w
}

// do appends a record now and applies it.
func (w *world) do(body any) Effects {
	w.t.Helper()
	w.off++
	if c, ok := body.(*metapb.Commit); ok && !w.unsigned && !w.quick {
		body = signed(w.cfg.ClusterID, c)
	}
	in := Input{Partition: w.p, Offset: w.off, AppendTime: w.now, Record: record(body)}
	if in.Record != nil && in.Record.GetBody() != nil {
		b, err := Encode(in.Record)
		if err != nil {
			w.t.Fatalf("Encode: %v", err)
		}
		if in.Record = Decode(b); in.Record == nil {
			w.t.Fatalf("an encoded record cannot be read")
		}
	}
	if c := in.Record.GetCommit(); c != nil && w.quick {
		in.Commits = []*Commit{DecodeCommit(c, maxMembers, func(Root) bool { return true }, DecodePrepare)}
	}
	w.log = append(w.log, in)
	var eff Effects
	w.write(func(tx store.Txn) {
		var err error
		if eff, err = Apply(tx, in); err != nil {
			w.t.Fatalf("Apply at %d: %v", in.Offset, err)
		}
		if w.quick {
			return
		}
		if err := AssertInvariants(tx, w.p); err != nil {
			w.t.Fatalf("after %d: %v", in.Offset, err)
		}
	})
	return eff
}

func (w *world) write(f func(store.Txn)) {
	w.t.Helper()
	tx, err := w.st.Begin(context.Background(), store.ReadWrite)
	if err != nil {
		w.t.Fatal(err)
	}
	f(tx)
	if err := tx.Commit(); err != nil {
		w.t.Fatal(err)
	}
}

// read gives f a snapshot.
func (w *world) read(f func(store.Txn)) {
	w.t.Helper()
	tx, err := w.st.Begin(context.Background(), store.ReadOnly)
	if err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = tx.Abort() }()
	f(tx)
}

func (w *world) head() (h Head) {
	w.t.Helper()
	w.read(func(tx store.Txn) { h = must(ReadHead(tx, w.p))(w.t) })
	return h
}

// pass lets log time pass without a record: the next one is appended later.
func (w *world) pass(us int64) { w.now += us }

// passE lets us of log time pass with barriers, so that E moves by all of it.
func (w *world) passE(us int64) {
	w.t.Helper()
	w.write(func(tx store.Txn) {
		run := NewApplier(tx) // a day has 17,280 barriers
		for ; us > 0; us -= MaxStep {
			w.pass(min(us, MaxStep))
			w.off++
			in := Input{Partition: w.p, Offset: w.off, AppendTime: w.now, Record: record(&metapb.Barrier{})}
			w.log = append(w.log, in)
			must(run.Apply(in))(w.t)
		}
		must(0, run.Flush())(w.t)
		if !w.quick {
			must(0, AssertInvariants(tx, w.p))(w.t)
		}
	})
}

// txid is a fresh id begun now.
func (w *world) txid() dsv.TxID {
	return w.txidAt(w.head().E)
}

func (w *world) txidAt(t0 int64) dsv.TxID {
	w.seq++
	b := &begun{preimage: binary.BigEndian.AppendUint64(make([]byte, 24), w.seq)}
	id := dsv.TxIDOf(w.p, t0, "n1", b.preimage)
	if w.txs == nil {
		w.txs = map[dsv.TxID]*begun{}
	}
	w.txs[id] = b
	return id
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// begin makes a transaction, which end commits.
func (w *world) begin(ops []*metapb.Op, change ...func(*metapb.Prepare)) dsv.TxID {
	w.t.Helper()
	id := w.txid()
	w.pass(1000)
	w.prepare(id, ops, change...)
	return id
}

// run is one transaction; it returns the decision.
func (w *world) run(ops []*metapb.Op, change ...func(*metapb.Prepare)) Decision {
	w.t.Helper()
	return w.end(w.begin(ops, change...))
}

func (w *world) end(id dsv.TxID) Decision {
	w.t.Helper()
	w.pass(1000)
	return w.only(w.do(w.commitOf(id)), id)
}

func (w *world) only(eff Effects, id dsv.TxID) Decision {
	w.t.Helper()
	if eff.Void != "" || eff.Decided == nil || eff.Decided.Tx != id {
		w.t.Fatalf("want a decision of %s, got %+v", id, eff)
	}
	if got := w.status(id); got.State != eff.Decided.Status.State || got.Code != eff.Decided.Status.Code {
		w.t.Fatalf("LookupTx says %v %v, the decision %v", got.State, got.Code, eff.Decided.Status)
	}
	return *eff.Decided
}

// one is run of a single operation.
func (w *world) one(kind metapb.OpKind, key string, change ...func(*metapb.Op)) Decision {
	w.t.Helper()
	return w.run([]*metapb.Op{w.op(kind, key, change...)})
}

// ok is one that must commit; it returns its result.
func (w *world) ok(kind metapb.OpKind, key string, change ...func(*metapb.Op)) *metapb.OpResult {
	w.t.Helper()
	d := w.one(kind, key, change...)
	if d.Status.State != TxCommitted || len(d.Status.Results) != 1 {
		w.t.Fatalf("%v %s: %v %s, want committed", kind, key, d.Status.State, d.Status.Code)
	}
	return d.Status.Results[0]
}

// refused is one that must be rejected with a code.
func (w *world) refused(code dsv.Code, kind metapb.OpKind, key string, change ...func(*metapb.Op)) {
	w.t.Helper()
	d := w.one(kind, key, change...)
	if d.Status.State != TxRejected || d.Status.Code != code || d.Status.FailedOp != 1 {
		w.t.Fatalf("%v %s: %v %q op %d, want rejected %q op 1", kind, key, d.Status.State, d.Status.Code, d.Status.FailedOp, code)
	}
	if d.Ops[0].Version != 0 || d.Ops[0].DestroyedSets != nil || d.Status.Results != nil {
		w.t.Fatalf("a refused transaction has effects: %+v", d)
	}
}

// voided applies a record that must be void for a reason and change nothing
// but head and clocks.
func (w *world) voided(reason string, body any) {
	w.t.Helper()
	before := w.dump()
	eff := w.do(body)
	if eff.Void != reason || eff.Decided != nil || eff.Join != nil || eff.Config != nil {
		w.t.Fatalf("want void %q and no effect, got %+v", reason, eff)
	}
	if after := w.dump(); !maps.Equal(before, after) {
		w.t.Fatalf("a void record (%s) changed rows", reason)
	}
}

// dump is all rows but the head.
func (w *world) dump() map[string]string {
	w.t.Helper()
	out := make(map[string]string)
	w.read(func(tx store.Txn) {
		items, _, err := tx.Scan([]byte{'m'}, store.Page{})
		if err != nil {
			w.t.Fatal(err)
		}
		for _, it := range items {
			if !bytes.Equal(it.Key, headKey(w.p)) {
				out[string(it.Key)] = string(it.Value)
			}
		}
	})
	return out
}

func (w *world) status(id dsv.TxID) (s TxStatus) {
	w.t.Helper()
	w.read(func(tx store.Txn) { s = must(LookupTx(tx, id))(w.t) })
	return s
}

func (w *world) secret(key string) (s *metapb.SecretRow) {
	w.t.Helper()
	w.read(func(tx store.Txn) {
		var err error
		if s, _, err = LookupSecret(tx, w.p, path(key)); err != nil {
			w.t.Fatal(err)
		}
	})
	return s
}

func (w *world) version(key string, n uint64) (v Version) {
	w.t.Helper()
	w.read(func(tx store.Txn) {
		var ok bool
		var err error
		if v, ok, err = LookupVersion(tx, w.p, path(key), n); err != nil || !ok {
			w.t.Fatalf("version %d of %s: %v %v", n, key, ok, err)
		}
	})
	return v
}

// Apply applies one record with an Applier of its own.
func Apply(tx store.Txn, in Input) (Effects, error) {
	r := NewApplier(tx)
	eff, err := r.Apply(in)
	if err == nil {
		err = r.Flush()
	}
	if err != nil {
		return Effects{}, err
	}
	return eff, nil
}
