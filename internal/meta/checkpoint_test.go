package meta

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// chainOf links chunks and returns the checksum of the first.
func chainOf(chunks ...*metapb.Chunk) (sum []byte) {
	for i := len(chunks) - 1; i >= 0; i-- {
		chunks[i].NextSum = sum
		sum = ChainSum(RowsSum(chunks[i]), sum)
	}
	return sum
}

func chunk(key string) *metapb.Chunk {
	return &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte(key), Value: []byte("v")}}}
}

func (w *world) mark(after int64) *metapb.Mark {
	return NewMark(w.cfg.ClusterID, w.p, "n1", after, keyOf("n1"))
}

func TestCheckpoint(t *testing.T) {
	w := newWorld(t)
	at := func() (row *metapb.CheckpointRow) {
		w.read(func(tx store.Txn) { row = must(ReadCheckpoint(tx, w.p))(t) })
		return row
	}
	confirm := func(node dsv.NodeID, offset int64, sum []byte) *metapb.Confirm {
		return NewConfirm(w.cfg.ClusterID, w.p, node, offset, sum, keyOf(string(node)))
	}
	do := func(body any, void string) {
		t.Helper()
		if eff := w.do(body); eff.Void != void {
			t.Errorf("%T is void for %q, want %q", body, eff.Void, void)
		}
	}
	do(w.mark(3), VoidNumber)
	do(&metapb.Mark{After: -1}, VoidSignature) // of somebody who has only the log key
	do(NewMark(w.cfg.ClusterID, w.p, "n1", -1, keyOf("stranger")), VoidSignature)
	do(NewMark(w.cfg.ClusterID, w.p+1, "n1", -1, keyOf("n1")), VoidSignature)
	do(w.mark(-1), "")
	mark := w.off
	do(w.mark(-1), VoidNumber) // of another node at the same time
	a, b := chunk("a"), chunk("b")
	sum, lie := chainOf(a, b), chainOf(chunk("forged"))
	do(confirm("n1", mark, lie), "")
	do(confirm("n2", mark, sum), "")
	do(confirm("n2", mark, sum), VoidNumber)
	do(confirm("n3", mark-1, sum), VoidNumber)
	forged := confirm("n3", mark, lie)
	forged.Sum = sum
	do(forged, VoidSignature)
	do(confirm("n3", mark, sum), "")
	do(a, "")
	if row := at(); len(row.NextSum) > 0 || len(row.Confirmed) != 3 {
		t.Fatalf("two of three agree: %v", row)
	}
	do(confirm("n4", mark, sum), "")
	for _, p := range []*metapb.Chunk{b, chunk("a"), chunk("forged"), a, a} {
		do(p, "")
	}
	if at().Complete >= 0 {
		t.Fatal("it is whole without its last piece")
	}
	do(b, "")
	if row := at(); row.Complete != mark || row.CompleteEnd != w.off || len(row.NextSum) > 0 {
		t.Errorf("it is whole: %v", row)
	}
	do(confirm("n5", mark, sum), "") // late
	do(w.mark(mark), "")
	if row := at(); row.Complete != mark || row.Mark != w.off {
		t.Errorf("another one begins: %v", row)
	}
	next := w.cfg
	next.MemberKeys = append([][]byte{publicOf("stranger")}, next.MemberKeys[1:]...)
	do(must(next.Sign(keyOf("operator-1"), w.cfg))(t), "")
	if row := at(); !row.Due {
		t.Errorf("other members, and it counts: %v", row)
	}
}

// A member that is no holder of a partition does not count, because the holders alone may be left to vouch for the
// snapshot.
func TestHoldersConfirm(t *testing.T) {
	w := newWorld(t)
	next := w.cfg
	for _, id := range []dsv.NodeID{"x1", "x2"} {
		next = next.AddMember(id, publicOf(string(id)))
	}
	w.do(must(next.Sign(keyOf("operator-1"), w.cfg))(t))
	w.do(w.mark(-1))
	mark, sum := w.off, chainOf(chunk("a"))
	confirmed := func(nodes ...dsv.NodeID) bool {
		for _, n := range nodes {
			if eff := w.do(NewConfirm(next.ClusterID, w.p, n, mark, sum, keyOf(string(n)))); eff.Void != "" {
				t.Errorf("the CONFIRM of %s is void: %s", n, eff.Void)
			}
		}
		var row *metapb.CheckpointRow
		w.read(func(tx store.Txn) { row = must(ReadCheckpoint(tx, w.p))(t) })
		return len(row.NextSum) > 0
	}
	if confirmed("x1", "x2", "n1", "n2") {
		t.Error("two holders are enough")
	}
	if !confirmed("n3") {
		t.Error("three holders are not enough")
	}
}

// After a change of members, k holders can give the new ones a snapshot to start from. It lets no more records be
// deleted.
func TestStopgapAfterAChangeOfMembers(t *testing.T) {
	w := bareWorld(t)
	w.cfg = Config{Members: []dsv.NodeID{"n1", "n2", "n3", "n4"}, Q: dsv.Quorum{K: 2, N: 4, W: 3}, Partitions: 1}
	w.do(first(&w.cfg))
	var row *metapb.CheckpointRow
	write := func(after int64, confirmers ...dsv.NodeID) (mark int64, written bool) {
		w.do(w.mark(after))
		mark, a := w.off, chunk("a")
		for _, n := range confirmers {
			w.do(NewConfirm(w.cfg.ClusterID, w.p, n, mark, chainOf(a), keyOf(string(n))))
		}
		w.do(a)
		w.read(func(tx store.Txn) { row = must(ReadCheckpoint(tx, w.p))(t) })
		return mark, row.CompleteEnd == w.off
	}
	complete, _ := write(-1, "n1", "n2", "n3")
	next := w.cfg.AddMember("n5", publicOf("n5"))
	w.do(must(next.Sign(keyOf("operator-1"), w.cfg))(t))
	second, written := write(complete, "n3", "n4")
	if !written || row.Due || row.Complete != complete {
		t.Errorf("k holders: %v", row)
	}
	if _, written := write(second, "n3", "n4"); written {
		t.Errorf("k holders are enough for the next one: %v", row)
	}
}
