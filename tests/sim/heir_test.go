package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/setup"
)

// Two owners and the heir read a false log that lacks one COMMIT, and are cut off just after that write. Then a disk is
// lost. The owner that is to leave has the third shard, so it must stay.
func TestAnHeirOnAFalseLogLetsNoOwnerGo(t *testing.T) {
	for _, gone := range []bool{false, true} {
		t.Run(fmt.Sprint("gone ", gone), func(t *testing.T) { heirOnAFalseLog(t, gone) })
	}
}

func heirOnAFalseLog(t *testing.T, gone bool) {
	withTLS(t, func(w *world) {
		ctx, n6, n7 := context.Background(), w.newSlot(5), w.newSlot(6)
		if !gone { // without --gone the other side must seem whole, too
			w.must(w.changeMembers(ctx, io.Discard, setup.MemberChange{New: n7.described()}))
		}
		ch := setup.MemberChange{Old: "n2", New: n6.described()}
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
		if removed := w.nodes[3].replica().Config().Removed; len(removed) > 0 {
			w.t.Errorf("%v is removed, and two shards of K1 are left: %v", removed, err)
		}
	})
}

// A replacement is stopped, the new node fills its disk, and then all but k-1 owners die under writes: it has the k-th
// shard of all versions but the last.
func TestAnHeirThatIsNeededStays(t *testing.T) {
	for _, q := range []dsv.Quorum{{N: 5, K: 3, W: 4}, {N: 4, K: 2, W: 3}, {N: 7, K: 3, W: 5}} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(q, restart), func(t *testing.T) {
				withQuorum(t, q, 1, func(w *world) { heirIsNeeded(w, q, restart) })
			})
		}
	}
}

func heirIsNeeded(w *world, q dsv.Quorum, restart bool) {
	w.put(0, simPath("K1"), "v")
	change := func(ch setup.MemberChange) error { return w.changeMembers(context.Background(), io.Discard, ch) }
	fresh := w.newSlot(q.N)
	heir := fresh.described()
	_ = change(setup.MemberChange{Old: "n2", New: heir})
	w.nodes = append(w.nodes, fresh)
	w.start(q.N)
	time.Sleep(time.Minute)
	if err := change(setup.MemberChange{Old: "n2", New: heir, DiskLost: true}); !strings.Contains(fmt.Sprint(err), "leave --disk-lost out") {
		w.t.Errorf("for a node that runs: %v", err)
	}
	w.net.CutBoth(host(1), host(q.N))
	w.put(1, simPath("K2"), "the heir never gets this one")
	for i := 1; i <= q.N-q.K+1; i++ {
		w.crash(i, true)
	}
	if w.net.HealBoth(host(1), host(q.N)); restart {
		w.stopNode(0)
		w.start(0)
	}
	time.Sleep(30 * time.Second)
	for _, ch := range []setup.MemberChange{{Old: heir.ID}, {Old: heir.ID, Gone: true}, {Old: heir.ID, DiskLost: true}} {
		if err := change(ch); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "keep it") {
			w.t.Errorf("%+v: %v", ch, err)
		}
	}
	if err := change(setup.MemberChange{Old: "n3", New: w.newSlot(q.N + 1).described(), DiskLost: true}); !strings.Contains(fmt.Sprint(err), "leave --disk-lost out") {
		w.t.Errorf("for a node without an heir: %v", err)
	}
	if err := change(setup.MemberChange{Old: "n2", New: heir, Gone: true}); !strings.Contains(fmt.Sprint(err), "Nodes come and go") {
		w.t.Fatalf("too few owners confirm each other, and it says: %v", err)
	}
	err := change(setup.MemberChange{Old: "n2", New: heir, DiskLost: true}) // it goes on waiting for the other lost machines
	for i := 2; i <= q.N-q.K+1; i++ {
		w.start(i)
	}
	time.Sleep(2 * time.Minute)
	c, s, _ := w.session(0)
	if got, err2 := c.Get(context.Background(), s, simPath("K1"), dsv.ReadOptions{}); string(got.Value.Reveal()) != "v" {
		w.t.Errorf("--disk-lost: %v; the read: %v", err, err2)
	}
	if st := w.nodes[2].replica().Stats(); st.Shards != 1 || st.Holes != 1 {
		w.t.Errorf("the new disk of n3 has %d shards and %d holes", st.Shards, st.Holes)
	}
	w.put(0, simPath("K2"), "again")
}

// n5 reads a log in which nothing happens, and reaches too few owners to learn that it lacks a write.
func TestAnOwnerThatHearsTooFewSavesNothing(t *testing.T) {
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
