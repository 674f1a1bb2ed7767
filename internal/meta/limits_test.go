package meta

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A version is deleted and undeleted until its intervals are full; the value can
// always be written again.
func TestUndeleteHasAnEnd(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	w.ok(create, "A")
	for range MaxIntervals - 1 {
		w.ok(del, "A")
		w.ok(undelete, "A")
	}
	w.ok(del, "A")
	w.quick = false
	w.refused(dsv.CodeTooManyUndeletes, undelete, "A")
	ivs := w.version("A", 1).Intervals
	if len(ivs) != MaxIntervals {
		t.Fatalf("%d intervals", len(ivs))
	}
	w.read(func(tx store.Txn) {
		for _, i := range []int{0, 1, MaxIntervals / 2, MaxIntervals - 1} {
			if v, ok, err := AsOf(tx, 0, path("A"), ivs[i].From); err != nil || !ok || v.Number != 1 {
				t.Errorf("at the beginning of interval %d: %v %v", i, ok, err)
			}
			if _, ok, err := AsOf(tx, 0, path("A"), ivs[i].To); err != nil || ok && i == MaxIntervals-1 {
				t.Errorf("at the end of interval %d: %v %v", i, ok, err)
			}
		}
	})
	w.ok(put, "A")
	w.ok(del, "A")
	if r := w.ok(undelete, "A"); r.Version != 2 {
		t.Fatalf("undeleted %+v", r)
	}
}

// weighed counts what a transaction writes as Badger does.
type weighed struct {
	store.Txn
	rows, bytes int
}

func (t *weighed) Put(key, value []byte) error {
	t.add(len(key) + len(value))
	return t.Txn.Put(key, value)
}

func (t *weighed) Delete(key []byte) (int, error) {
	t.add(len(key))
	return t.Txn.Delete(key)
}

func (t *weighed) add(size int) { t.rows, t.bytes = t.rows+1, t.bytes+size+12 }

// holder adds the most that a holder writes for a decision. It drops what was staged and the destroyed shards, each
// with a row for a missing shard, and writes such a row for each shard that it did not get.
func (t *weighed) holder(d Decision) {
	const shardKey, missingShard = 30, 4 + dsv.MaxNamespace + 1 + dsv.MaxName + 1 + 8 + 37
	left := uint64(MaxDestroyed)
	t.add(256<<10 + 7) // the record itself, in the tail
	t.add(44 + 9<<10)  // the row that it has shared with other staged transactions: see state.MaxSharedRow
	for _, o := range d.Ops {
		t.add(shardKey)
		if d.Status.State == TxCommitted {
			t.add(missingShard)
		}
		all := uint64(0)
		if o.RangeDestroyed {
			all = min(o.DestroyedThrough-o.DestroyedAfter, left)
			left -= all
			t.add(missingShard) // how to go on
		}
		for range uint64(len(o.DestroyedSets)) + all {
			t.add(shardKey)
			t.add(shardKey) // Removing the row of a missing shard writes only its key.
		}
	}
}

// weigh is do that tells what the record writes at a holder.
func (w *world) weigh(body any) (Effects, *weighed) {
	w.t.Helper()
	w.off++
	in := Input{Partition: w.p, Offset: w.off, AppendTime: w.now, Record: record(body)}
	var eff Effects
	var tx *weighed
	w.write(func(inner store.Txn) {
		tx = &weighed{Txn: inner}
		var err error
		if eff, err = Apply(tx, in); err != nil {
			w.t.Fatalf("Apply at %d: %v", in.Offset, err)
		}
	})
	if eff.Decided != nil {
		tx.holder(*eff.Decided)
	}
	return eff, tx
}

// Badger's limits of a transaction with the memtable that package store gives it.
const (
	txnBytes = 15 * (24<<20 + 256<<10) / 100
	txnRows  = txnBytes / 96
)

// The largest records of each kind, with the longest names, at a time when they
// also have to clear away as much as a record can, fit one transaction of the
// store: else every node would stop at them, for good.
func TestLargestRecordsFitATransaction(t *testing.T) {
	long.Only(t)
	w := bareWorld(t)
	w.quick = true
	w.cfg = Config{Q: dsv.Quorum{K: 8, N: 16, W: 9}, Partitions: 1}
	for i := range 16 {
		w.cfg.Members = append(w.cfg.Members, dsv.NodeID(fmt.Sprintf("n%02d", i)))
	}
	w.do(first(&w.cfg))
	for i, m := range w.cfg.Members {
		w.do(w.join(m, 1, i+1))
	}
	// The offsets of a rebuilt log take more bytes in each row.
	rebuilt := w.cfg
	rebuilt.Generation = 100
	rebuilt.Starts = []LogStart{{Next: 1}, {Next: 1}}
	w.off = int64(rebuilt.Generation)*dsv.LogPlaces - 1
	if eff := w.do(must(rebuilt.Sign(keyOf("operator-1"), w.cfg))(t)); eff.Void != "" {
		t.Fatal(eff.Void)
	}
	w.cfg = rebuilt
	space := strings.Repeat(strings.Repeat("s", dsv.MaxSegment)+"/", dsv.MaxSegments-1) + strings.Repeat("s", dsv.MaxSegment)
	callerLength := MaxCaller
	long := func(p *metapb.Prepare) {
		p.Namespace = space
		p.Caller, p.RequestId = strings.Repeat("c", callerLength), strings.Repeat("r", MaxRequestID)
	}
	keyLength := dsv.MaxKey
	key := func(i int) string { return fmt.Sprintf("K%0*d", keyLength-1, i) }
	var ranks []int
	for r := range 16 {
		ranks = append(ranks, r)
	}
	batch := func(n int, kind metapb.OpKind, change ...func(*metapb.Op)) (ops []*metapb.Op) {
		for i := range n {
			ops = append(ops, w.op(kind, key(i), change...))
		}
		return ops
	}
	commit := func(id dsv.TxID) *metapb.Commit {
		c := w.commitOf(id)
		c.Acks = w.acksIn(space, ranks...)
		return signed(w.cfg.ClusterID, c)
	}
	outcomes := func() (n int) {
		w.read(func(tx store.Txn) { n = must(tx.Count(rowKey(0, kindTx, 0)))(t) })
		return n
	}
	largest := func(name string, ops []*metapb.Op) (bytes int) {
		t.Helper()
		unique := func(p *metapb.Prepare) { p.IdempotencyKey = fmt.Sprintf("%0*d", dsv.MaxIdempotency, w.seq) }
		for range cleanupsPerRecord {
			w.now -= 1000
			w.do(commit(w.begin([]*metapb.Op{w.op(put, "OTHER")}, long, unique)))
		}
		w.passE(24*hour - second)
		id := w.begin(ops, long, unique)
		w.pass(2 * second)
		before := outcomes()
		eff, tx := w.weigh(commit(id))
		if eff.Decided == nil || eff.Decided.Status.State != TxCommitted || outcomes() != before+1-cleanupsPerRecord {
			t.Fatalf("%s: void %q, %v, %d outcomes of %d", name, eff.Void, eff.Decided != nil, outcomes(), before)
		}
		t.Logf("%s: %d rows, %d bytes of %d", name, tx.rows, tx.bytes, txnBytes)
		if tx.rows >= txnRows || tx.bytes >= txnBytes {
			t.Errorf("%s: %d rows and %d bytes do not fit %d and %d", name, tx.rows, tx.bytes, txnRows, txnBytes)
		}
		return tx.bytes
	}
	largest("create", batch(dsv.MaxBatchOps, create))
	largest("update", batch(dsv.MaxBatchOps, update))
	var deleted, undeleted int
	for round := range 6 { // no row grows
		d, u := largest("delete", batch(dsv.MaxBatchOps, del)), largest("undelete", batch(dsv.MaxBatchOps, undelete))
		if round > 0 && (d > deleted+2*dsv.MaxBatchOps || u > undeleted+2*dsv.MaxBatchOps) {
			t.Errorf("round %d: %d and %d bytes, in the first %d and %d", round, d, u, deleted, undeleted)
		}
		if round == 0 {
			deleted, undeleted = d, u
		}
	}
	for range MaxDestroyed - 2 {
		w.do(commit(w.begin(batch(1, put), long)))
	}
	largest("destroy", batch(1, destroy, all))
	var numbers []uint64
	for range MaxDestroyed {
		put := w.do(commit(w.begin(batch(1, put), long)))
		numbers = append(numbers, put.Decided.Status.Results[0].Version)
	}
	for range 5 {
		w.do(commit(w.begin(batch(dsv.MaxBatchOps, put)[1:], long)))
	}
	largest("destroy some of one, and all of others", append(batch(1, destroy, named(numbers...)), batch(dsv.MaxBatchOps, destroy, all)[1:]...))

	// Imported versions have the largest rows. Each put on them also moves an expiry and a due date, and trims versions.
	author := strings.Repeat("a", dsv.MaxImportedAuthor)
	imported := func(n, last int) func(*metapb.Op) {
		return func(op *metapb.Op) {
			iv := &metapb.Interval{FromUs: w.now, UndeletedBy: author, DeletedBy: author}
			in := &metapb.Imported{Version: uint64(n), Last: n == last, Intervals: []*metapb.Interval{iv}, Written: &metapb.Stamp{By: author}}
			if n < last {
				iv.ToUs, in.Deleted = w.now, in.Written
			}
			in.Exposure = new(metapb.Exposure_READ)
			limits := &metapb.MetadataChange{MaxVersions: new(uint32(1)), TtlS: new(uint32(dsv.MaxTTLSeconds)), MayDestroy: true}
			op.Kind, op.Options = metapb.OpKind_IMPORT, &metapb.OpOptions{Imported: in, Json: true, ExpiresUs: maxAppend, DueUs: new(int64(maxAppend)), Metadata: limits}
		}
	}
	// A name from which a secret has moved keeps the offset of that.
	moveAll := func() {
		w.do(commit(w.begin(batch(dsv.MaxBatchOps, create), long)))
		for _, op := range batch(dsv.MaxBatchOps, metapb.OpKind_PURGE) {
			op.KnownVersion = new(uint64(1))
			op.Options = &metapb.OpOptions{IfUnchangedSince: new(w.off), MovedTo: &metapb.Copy{Namespace: space, Key: key(-1)}}
			if eff := w.do(commit(w.begin([]*metapb.Op{op}, long))); eff.Decided == nil || eff.Decided.Status.State != TxCommitted {
				t.Fatalf("a move: void %q, %+v", eff.Void, eff.Decided)
			}
		}
	}
	importAll := func() {
		moveAll()
		numbers = nil
		for n := range MaxDestroyed {
			w.do(commit(w.begin(batch(1, put, imported(n+1, MaxDestroyed)), long)))
			numbers = append(numbers, uint64(n+1))
		}
		for n := range 5 {
			w.do(commit(w.begin(batch(dsv.MaxBatchOps, put, imported(n+1, 5))[1:], long)))
		}
	}
	space = strings.ReplaceAll(space, "s", "t")
	importAll()
	callerLength = maxAuthor // Only so short a name is kept in each destroyed version.
	ifFifth := func(op *metapb.Op) { op.IfVersion = new(uint64(5)) }
	largest("destroy some of one, and put the others", append(batch(1, destroy, named(numbers...)), batch(dsv.MaxBatchOps, put, ifFifth)[1:]...))
	space = strings.ReplaceAll(space, "t", "u")
	callerLength = MaxCaller
	importAll()
	callerLength = maxAuthor
	w.do(commit(w.begin(batch(dsv.MaxBatchOps, del)[1:], long)))
	largest("destroy some of one, and undelete the others", append(batch(1, destroy, named(numbers...)), batch(dsv.MaxBatchOps, undelete)[1:]...))
	callerLength = MaxCaller

	synced := func(op *metapb.Op) { op.Options.SyncMark = strings.Repeat("m", dsv.MaxSyncMark) }
	space = strings.ReplaceAll(space, "u", "v")
	largest("import with a sync mark", batch(dsv.MaxSyncOps, put, imported(1, 1), synced))
	largest("continue that import", batch(dsv.MaxSyncOps, put, imported(2, 2), synced))
	knowsBoth := func(op *metapb.Op) { op.KnownVersion, op.Options = new(uint64(2)), new(metapb.OpOptions) }
	largest("purge those copies", batch(dsv.MaxSyncOps, metapb.OpKind_PURGE, knowsBoth, synced))

	keyLength = dsv.MaxName
	space = strings.ReplaceAll(space, "v", "x")
	for n := range 5 {
		w.do(commit(w.begin(batch(dsv.MaxMoveOps, put, imported(n+1, 5)), long)))
	}
	largest("move", batch(dsv.MaxMoveOps, metapb.OpKind_PURGE, func(op *metapb.Op) {
		to := &metapb.Copy{Namespace: strings.ReplaceAll(space, "x", "y"), Key: op.GetKey(), PurgedTo: 1 << 62, Offset: w.off}
		op.KnownVersion, op.Options = new(uint64(5)), &metapb.OpOptions{IfUnchangedSince: new(w.off), MovedTo: to}
	}))
	space = strings.ReplaceAll(space, "x", "v")
	importAll()
	labels := new(metapb.MetadataChange)
	for i := range dsv.MaxLabels {
		labels.Labels = append(labels.Labels, &metapb.Label{Name: fmt.Sprintf("%0*d", dsv.MaxLabelName, i), Value: strings.Repeat("v", dsv.MaxLabelValue)})
	}
	puts := batch(dsv.MaxBatchOps, put, func(op *metapb.Op) { op.Options = &metapb.OpOptions{Json: true, DueUs: new(int64(maxAppend - 1))} })[1:]
	for _, op := range puts[:MaxLabeledOps] {
		op.Options.Metadata = labels
	}
	const show = metapb.OpKind_UNDELETE_VERSIONS
	largest("undelete some of one, and put the others", append(batch(1, show, named(numbers[:MaxNamedInBatch]...)), puts...))
	largest("undelete versions", batch(1, show, named(numbers...)))
	if eff := w.do(commit(w.begin(append(batch(1, show, named(numbers[:MaxNamedInBatch+1]...)), puts...), long))); eff.Void != VoidMalformed {
		t.Errorf("a batch with one more version: void %q", eff.Void)
	}
}

// A flag writes the whole row of its version again, and that grows with n.
func TestFlagsFitATransactionWithManyHolders(t *testing.T) {
	long.Only(t)
	const n = maxMembers
	w := bareWorld(t)
	w.quick = true
	w.cfg = Config{Q: dsv.Quorum{K: n / 2, N: n, W: n}, Partitions: 1}
	var ranks []int
	for i := range n {
		w.cfg.Members = append(w.cfg.Members, dsv.NodeID(fmt.Sprintf("n%03d", i)))
		ranks = append(ranks, i)
	}
	w.do(first(&w.cfg))
	for i, m := range w.cfg.Members {
		w.do(w.join(m, 1, i+1))
	}
	commit := func(op *metapb.Op) (Effects, *weighed) {
		c := w.commitOf(w.begin([]*metapb.Op{op}))
		c.Acks = w.acksIn(path("A").NS.String(), ranks...)
		return w.weigh(signed(w.cfg.ClusterID, c))
	}
	var numbers []uint64
	for i := range uint64(maxFlaggedShards/n + 1) {
		commit(w.op(put, "A"))
		numbers = append(numbers, i+1)
	}
	for _, kind := range []metapb.OpKind{metapb.OpKind_DELETE_VERSIONS, metapb.OpKind_UNDELETE_VERSIONS} {
		if eff, _ := commit(w.op(kind, "A", named(numbers...))); eff.Void != VoidFlagged {
			t.Errorf("%v of one version too many: void %q", kind, eff.Void)
		}
		eff, tx := commit(w.op(kind, "A", named(numbers[1:]...)))
		t.Logf("%v of %d: %d bytes", kind, len(numbers)-1, tx.bytes)
		if eff.Decided == nil || eff.Decided.Status.State != TxCommitted || tx.bytes >= txnBytes {
			t.Errorf("%v: void %q, %d bytes", kind, eff.Void, tx.bytes)
		}
	}
}
