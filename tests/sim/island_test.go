package sim

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/setup"
)

// island cuts n5, n6 and n7 off from Kafka and from the other nodes, or joins them again. They hear each
// other, and the operator reaches them.
func (w *world) island(change func(a, b string)) {
	for b := 4; b < 7; b++ {
		change(host(b), brokerHost)
		for _, a := range []int{0, 1, 2, 3, 7} {
			change(host(b), host(a))
		}
	}
}

// An owner, an heir and a new member agree with each other, but have all missed a write. Their word must
// not let the tool remove the node that has the third shard.
func TestNodesThatAreCutOffTogetherDoNotCountAsWhole(t *testing.T) {
	withTLS(t, func(w *world) {
		n6, n7 := w.newSlot(5), w.newSlot(6)
		w.must(w.changeMembers(context.Background(), io.Discard, setup.MemberChange{New: n7.described()}))
		ch := setup.MemberChange{Old: "n2", New: n6.described()}
		_ = w.changeMembers(context.Background(), io.Discard, ch) // it waits for n6 in vain
		w.nodes = append(w.nodes, n6, n7)
		w.boot(n6, false)
		w.boot(n7, false)
		time.Sleep(20 * time.Second)
		w.island(w.net.CutBoth)
		w.put(0, simPath("K1"), "v")
		time.Sleep(40 * time.Second)
		w.crash(2, true)
		time.Sleep(30 * time.Second)
		if err := w.changeMembers(context.Background(), io.Discard, ch); dsv.CodeOf(err) != dsv.CodeNotReady {
			w.t.Fatalf("the change does not wait: %v", err)
		}
		w.island(w.net.HealBoth)
		w.start(2)
		time.Sleep(30 * time.Second)
		w.must(w.changeMembers(context.Background(), io.Discard, ch))
		<-w.nodes[1].get().Failed()
		_ = w.nodes[1].take().Close()
		c, s, _ := w.session(0)
		_, err := c.Get(context.Background(), s, simPath("K1"), dsv.ReadOptions{})
		w.must(err)
	})
}

func TestNodesThatAreCutOffTogetherAllowNoGone(t *testing.T) {
	withTLS(t, func(w *world) {
		for i := 5; i < 8; i++ {
			s := w.newSlot(i)
			w.must(w.changeMembers(context.Background(), io.Discard, setup.MemberChange{New: s.described()}))
			w.nodes = append(w.nodes, s)
			w.boot(s, false)
		}
		time.Sleep(30 * time.Second)
		w.island(w.net.CutBoth)
		w.put(0, simPath("K1"), "v")
		time.Sleep(30 * time.Second)
		w.crash(2, true)
		w.stopNode(1)
		time.Sleep(10 * time.Second)
		err := w.changeMembers(context.Background(), io.Discard, setup.MemberChange{Old: "n2", New: w.nodes[7].described(), Gone: true})
		if removed := w.nodes[0].replica().Config().Removed; len(removed) > 0 {
			w.t.Errorf("%v is removed, and two shards of K1 are left: %v", removed, err)
		}
	})
}
