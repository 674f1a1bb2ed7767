package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Two holders and the learner read a fork that lacks one COMMIT, and are cut off just after that write. Then a disk is
// lost. The holder that is to leave has the third shard, so it must stay.
func TestALearnerOnAForkLetsNoHolderGo(t *testing.T) {
	long.Only(t)
	for _, gone := range []bool{false, true} {
		t.Run(fmt.Sprint("gone ", gone), func(t *testing.T) { learnerOnAFork(t, gone) })
	}
}

func learnerOnAFork(t *testing.T, gone bool) {
	withTLS(t, func(w *world) {
		ctx, n6, n7 := context.Background(), w.newSlot(5), w.newSlot(6)
		if !gone { // without --gone the other side must seem in sync, too
			w.must(w.changeMembers(ctx, io.Discard, membership.Change{New: n7.described()}))
		}
		ch := membership.Change{Old: "n2", New: n6.described()}
		_ = w.changeMembers(ctx, io.Discard, ch)
		w.nodes = append(w.nodes, n6)
		if w.start(5); !gone {
			w.nodes = append(w.nodes, n7)
			w.start(6)
		}
		time.Sleep(40 * time.Second)
		defer w.fork([]*slot{w.nodes[0], w.nodes[4], n6}, true)()
		cut := func(a int) {
			for _, b := range []int{1, 2, 3, 6} {
				w.net.CutBoth(host(a), host(b))
			}
		}
		cut(4)
		cut(5)
		w.put(1, simPath("K1"), "v")
		cut(0)
		time.Sleep(40 * time.Second)
		w.crash(2, true)
		if ch.Gone = gone; gone {
			w.stopNode(1)
		}
		time.Sleep(20 * time.Second)
		err := w.changeMembers(ctx, io.Discard, ch)
		if removed := w.nodes[3].replica().Partitions.Config().Removed; len(removed) > 0 {
			w.t.Errorf("%v is removed, and two shards of K1 are left: %v", removed, err)
		}
	})
}

// A replacement is stopped, the new node fills its disk, and then holders die under writes: it has the k-th shard. The
// operator does what docs/runbooks/empty-disks.md says.
func TestALearnerThatIsNeededStays(t *testing.T) {
	long.Only(t)
	five := dsv.Quorum{N: 5, K: 3, W: 4}
	for name, c := range map[string]learnerCase{
		"five": {q: five}, "four": {q: dsv.Quorum{N: 4, K: 2, W: 3}}, "seven": {q: dsv.Quorum{N: 7, K: 3, W: 5}},
		"the old node was off for the writes": {q: five, oldMissed: true}, "two heirs and one owner": {q: five, second: true},
	} {
		t.Run(name, func(t *testing.T) { withQuorum(t, c.q, 1, c.play) })
	}
}

type learnerCase struct {
	q                 dsv.Quorum
	oldMissed, second bool
}

func (c learnerCase) play(w *world) {
	ctx, q := context.Background(), c.q
	change := func(ch membership.Change) error { return w.changeMembers(ctx, io.Discard, ch) }
	addLearner := func(old dsv.NodeID) membership.Change {
		fresh := w.newSlot(len(w.nodes))
		ch := membership.Change{Old: old, New: fresh.described()}
		_ = change(ch)
		w.nodes = append(w.nodes, fresh)
		return ch
	}
	ch, first, last := addLearner("n2"), 1, q.N-q.K+1 // the lost holders
	if c.second {
		addLearner("n3")
		last++
	}
	for i := q.N; i < len(w.nodes); i++ {
		w.start(i)
	}
	time.Sleep(30 * time.Second)
	if c.oldMissed {
		w.stopNode(1)
		first = 2
	}
	w.put(0, simPath("K1"), "v")
	time.Sleep(10 * time.Second)
	w.net.CutBoth(host(last), host(q.N))
	w.put(last, simPath("K2"), "the first heir never gets this one")
	for i := first; i <= last; i++ {
		w.crash(i, true)
	}
	w.net.HealBoth(host(last), host(q.N))
	for i := 1; i <= last; i++ {
		w.start(i)
	}
	time.Sleep(30 * time.Second)
	for _, gone := range []bool{false, true} {
		if err := change(membership.Change{Old: ch.New.ID, Gone: gone}); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "keep it") {
			w.t.Errorf("the heir is removed, gone %v: %v", gone, err)
		}
	}
	for i := first; i <= last; i++ {
		tool, key := w.openTool(io.Discard)
		w.must(rekey.Replace(ctx, tool, key, w.nodes[i].id))
		w.must(tool.Close())
		_ = w.nodes[i].take().Close()
		w.start(i)
	}
	time.Sleep(time.Minute)
	co, s, _ := w.session(0)
	if got, err := co.Secrets.Get(ctx, s, simPath("K1"), dsv.ReadOptions{}); string(got.Value.Reveal()) != "v" {
		w.t.Fatalf("K1: %v", err)
	}
	if st := w.status(0); !strings.Contains(fmt.Sprint(st.Alarms), "cannot be read") {
		w.t.Errorf("no alarm for K2: %q", st.Why)
	}
	w.must(w.write(0, simPath("K2").NS, dsv.Op{Kind: dsv.OpDestroy, Key: simPath("K2").Key, All: true}))
	time.Sleep(10 * time.Second)
	w.must(change(ch))
}

// n5 reads a log in which nothing happens, and reaches too few holders to learn that it lacks a write.
func TestAHolderThatHearsTooFewSavesNothing(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		time.Sleep(20 * time.Second)
		defer w.fork(w.nodes[4:5], false)()
		for b := 1; b <= 3; b++ {
			w.net.CutBoth(host(4), host(b))
		}
		w.put(1, simPath("K1"), "v")
		time.Sleep(15 * time.Second)
		if st := w.status(0); st.State == dsv.Healthy || st.Margin != 1 || len(st.Members[1].MustRun) == 0 {
			w.t.Errorf("%s, margin %d; n2 must run: %q", st.State, st.Margin, st.Members[1].MustRun)
		}
	})
}
