package meta

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// signTogether has each store that the COMMITs name sign one tree of all of them.
func (w *world) signTogether(commits ...*metapb.Commit) []*metapb.Commit {
	digests := lists.Map(commits, func(c *metapb.Commit) [32]byte { return sha256.Sum256(c.Prepare) })
	for at, old := range commits[0].Acks {
		keys, _ := keysOf.Load(dsv.StoreID(old.StoreId))
		for i, ack := range Acknowledge(w.cfg.ClusterID, keys.(proof.Store), digests...) {
			ack.Holder = old.Holder
			commits[i].Acks[at] = ack
		}
	}
	return commits
}

func (w *world) commitsOf(ops ...*metapb.Op) []*metapb.Commit {
	return w.signTogether(lists.Map(ops, func(op *metapb.Op) *metapb.Commit { return w.commitOf(w.begin([]*metapb.Op{op})) })...)
}

func TestGroupDecidesEachCommitInOrder(t *testing.T) {
	w := newWorld(t)
	commits := w.commitsOf(w.op(create, "A"), w.op(create, "A"), w.op(put, "A"), w.op(update, "A", ifv(2)), w.op(update, "A", ifv(1)))
	commits[2].Preimage = make([]byte, preimageSize)
	record, _ := CommitRecord(append(commits, commits[0]))
	got := lists.Map(w.do(record).Grouped, func(v CommitResult) string {
		switch {
		case v.Decided == nil:
			return v.Void
		case v.Decided.Status.State == TxRejected:
			return string(v.Decided.Status.Code)
		}
		return fmt.Sprint(v.Decided.Ops[0].Version)
	})
	want := []string{"1", string(dsv.CodeExists), VoidPreimage, string(dsv.CodeVersionMismatch), "2", VoidSeen}
	if !slices.Equal(got, want) {
		t.Errorf("verdicts %q, want %q", got, want)
	}
	if again := w.do(record); again.Void == "" || decided(again) > 0 {
		t.Errorf("a copy of the record: %+v", again)
	}
}

func TestChecksInAGroup(t *testing.T) {
	// The first put makes version 1, which the checks of the later ones must see.
	group := func(w *world, checksEach int) Effects {
		commits := lists.Map([]uint64{0, 0, 1}, func(live uint64) *metapb.Commit {
			return w.commitOf(w.begin([]*metapb.Op{w.op(put, "A")}, func(p *metapb.Prepare) {
				p.Checks = []*metapb.Check{{Key: "A", Version: live}, {Key: "B"}}[:checksEach]
			}))
		})
		record, _ := CommitRecord(w.signTogether(commits...))
		return w.do(record)
	}
	got := lists.Map(group(newWorld(t), 1).Grouped, func(v CommitResult) dsv.Code { return v.Decided.Status.Code })
	if want := []dsv.Code{"", dsv.CodeVersionMismatch, ""}; !slices.Equal(got, want) {
		t.Errorf("codes %q, want %q", got, want)
	}
	for name, eff := range map[string]Effects{
		"two checks":      group(newWorld(t), 2),
		"below the level": group(worldAt(t, format.GroupedCheck.Since()-1), 1),
	} {
		if eff.Void != VoidMalformed || decided(eff) > 0 {
			t.Errorf("%s: %+v", name, eff)
		}
	}
}

// Two transactions want to make version 1, and the later ones each build on one of them.
func TestACheckOfTheShareSet(t *testing.T) {
	w := newWorld(t)
	putIf := func(w *world, version uint64, set []byte) *metapb.Commit {
		return w.commitOf(w.begin([]*metapb.Op{w.op(put, "A")}, func(p *metapb.Prepare) {
			p.Checks = []*metapb.Check{{Key: "A", Version: version, ShareSet: set}}
		}))
	}
	setOf := func(c *metapb.Commit) []byte { return dsv.ShareSet{Tx: DecodePrepare(c.Prepare).Tx}.Bytes() }
	winner, loser := putIf(w, 0, nil), putIf(w, 0, nil)
	record, _ := CommitRecord(w.signTogether(winner, loser, putIf(w, 1, setOf(loser)), putIf(w, 1, setOf(winner))))
	got := lists.Map(w.do(record).Grouped, func(v CommitResult) dsv.Code { return v.Decided.Status.Code })
	if want := []dsv.Code{"", dsv.CodeVersionMismatch, dsv.CodeVersionMismatch, ""}; !slices.Equal(got, want) {
		t.Errorf("codes %q, want %q", got, want)
	}

	alone := func(w *world, version uint64, set []byte) Effects {
		return w.do(&metapb.Record{Body: &metapb.Record_Commit{Commit: putIf(w, version, set)}})
	}
	for name, eff := range map[string]Effects{
		"empty":           alone(w, 2, []byte{}),
		"of no version":   alone(w, 0, setOf(winner)),
		"below the level": alone(worldAt(t, format.ShareSetCheck.Since()-1), 1, setOf(winner)),
	} {
		if eff.Void != VoidMalformed {
			t.Errorf("%s: %+v", name, eff)
		}
	}
}

func TestGroupLendsNoSignatures(t *testing.T) {
	w := newWorld(t)
	record, _ := CommitRecord(w.commitsOf(w.op(put, "A"), w.op(put, "B")))
	other := w.commitsOf(w.op(put, "C"))[0]
	second := record.GetGroup().Commits[1]
	second.Prepare, second.Preimage = other.Prepare, other.Preimage
	if eff := w.do(record); eff.Void != VoidMalformed || decided(eff) > 0 {
		t.Errorf("%+v", eff)
	}
}

func TestRecordsHaveOnlyCommitsOfOneTree(t *testing.T) {
	w := newWorld(t)
	all := slices.Concat(w.commitsOf(w.op(put, "A"), w.op(put, "B")), w.commitsOf(w.op(put, "C"), w.op(put, "D"), w.op(put, "E")))
	all[2].Acks[1] = signed(w.cfg.ClusterID, all[2]).Acks[1] // One holder got it alone.
	for _, want := range []int{2, 1, 2} {
		record, n := CommitRecord(all)
		same := slices.EqualFunc(commitsOf(record), all[:n], func(a, b *metapb.Commit) bool { return proto.Equal(a, b) })
		if eff := w.do(record); n != want || !same || decided(eff) != n {
			t.Fatalf("a record of %d COMMITs, want %d: the same %t, %+v", n, want, same, eff)
		}
		all = all[n:]
	}
}

// The rows of a GROUP are largest with 64 holders. Half of a transaction is left for what any record may remove.
func TestLargestGroupFitsATransaction(t *testing.T) {
	const n = maxShards / MaxGroupOps
	w := bareWorld(t)
	w.quick = true
	w.cfg = Config{Q: dsv.Quorum{K: n / 2, N: n, W: n}, Partitions: 1}
	var ranks []int
	for i := range n {
		w.cfg.Members = append(w.cfg.Members, dsv.NodeID(fmt.Sprintf("n%02d", i)))
		ranks = append(ranks, i)
	}
	w.do(first(&w.cfg))
	for i, m := range w.cfg.Members {
		w.do(w.join(m, 1, i+1))
	}
	space := strings.Repeat("/"+strings.Repeat("s", dsv.MaxSegment), dsv.MaxSegments)[1:]
	longest := func(p *metapb.Prepare) {
		p.Namespace = space
		p.Caller = fmt.Sprintf("%0*d", MaxCaller, w.seq)
		p.CallerName = p.Caller
		p.IdempotencyKey = p.Caller
	}
	group := func(size int) *metapb.Record {
		var commits []*metapb.Commit
		for i := range size {
			op := w.op(put, fmt.Sprintf("K%0*d", dsv.MaxName-1, i))
			op.Options = &metapb.OpOptions{TtlS: 60}
			c := w.commitOf(w.begin([]*metapb.Op{op}, longest))
			c.Acks = w.acksIn(space, ranks...)
			commits = append(commits, c)
		}
		record, _ := CommitRecord(w.signTogether(commits...))
		return record
	}
	w.do(group(MaxGroupOps))
	eff, tx := w.weigh(group(MaxGroupOps))
	if decided(eff) != MaxGroupOps || tx.bytes > txnBytes/2 {
		t.Errorf("%d decisions with %d bytes, void %q", decided(eff), tx.bytes, eff.Void)
	}
	if eff := w.do(group(MaxGroupOps + 1)); eff.Void != VoidMalformed {
		t.Errorf("one write more: void %q", eff.Void)
	}
}

// Nodes below format.Group find an unknown field in such a record, and all nodes must decide alike.
func TestGroupBeforeAnotherBodyIsUnreadable(t *testing.T) {
	encode := func(rec *metapb.Record) []byte {
		b, err := Encode(rec)
		if err != nil || Decode(b) == nil {
			t.Fatalf("%v is unreadable: %v", rec, err)
		}
		return b
	}
	group := encode(&metapb.Record{Body: &metapb.Record_Group{Group: &metapb.Group{}}})
	barrier := encode(BarrierRecord())
	if rec := Decode(slices.Concat(group, barrier)); rec != nil {
		t.Errorf("a GROUP and a BARRIER were read as %v", rec)
	}
	if Decode(slices.Concat(barrier, barrier)) == nil {
		t.Error("two BARRIERs are unreadable, though earlier versions read them")
	}
}

// decided counts the transactions that a record has decided.
func decided(e Effects) int {
	if e.Decided != nil {
		return 1
	}
	return lists.Count(e.Grouped, func(v CommitResult) bool { return v.Decided != nil })
}

// commitsOf returns the COMMITs that a record stands for.
func commitsOf(rec *metapb.Record) []*metapb.Commit {
	if c := rec.GetCommit(); c != nil {
		return []*metapb.Commit{c}
	}
	return lists.Map(rec.GetGroup().GetCommits(), func(c *metapb.GroupCommit) *metapb.Commit { return expand(rec.GetGroup(), c) })
}
