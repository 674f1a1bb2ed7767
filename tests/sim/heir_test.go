package sim

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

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
