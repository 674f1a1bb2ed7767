package sim

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/setup"
)

// --stolen is stopped while it waits for the new machine, and run again, as it says.
func TestAnInterruptedChangeSaysWhatIsLeftToDo(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		w.crash(1, false)
		key, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		fresh := w.newSlot(5)
		var out strings.Builder
		change := func() error {
			tool, err := setup.Open(w.lay.Dir, &out)
			w.must(err)
			defer func() { _ = tool.Close() }()
			tool.Dial = w.net.DialFrom("operator")
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			return tool.ChangeMembers(ctx, key, setup.MemberChange{Old: "n2", New: fresh.described(), Stolen: true})
		}
		if change() == nil {
			w.t.Fatal("it ends without the new machine")
		}
		w.nodes = append(w.nodes, fresh)
		w.boot(fresh, false)
		w.must(change())
		for _, want := range []string{"Make new backups", "The thief still has", "to those who can open nodes", "Renew every other copy"} {
			if !strings.Contains(out.String(), want) {
				w.t.Errorf("neither run says %q", want)
			}
		}
	})
}

// A replacement is stopped, the new node fills its disk, and then three owners die: it has the third shard.
func TestAnHeirThatIsNeededStays(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		key, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		change := func(ch setup.MemberChange) error {
			tool, err := setup.Open(w.lay.Dir, &strings.Builder{})
			w.must(err)
			defer func() { _ = tool.Close() }()
			tool.Dial = w.net.DialFrom("operator")
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			return tool.ChangeMembers(ctx, key, ch)
		}
		fresh := w.newSlot(5)
		_ = change(setup.MemberChange{Old: "n2", New: fresh.described()})
		w.nodes = append(w.nodes, fresh)
		w.boot(fresh, false)
		time.Sleep(time.Minute)
		for i := 1; i <= 3; i++ {
			w.crash(i, false)
		}
		for _, gone := range []bool{false, true} {
			if err := change(setup.MemberChange{Old: "n6", Gone: gone}); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "keep it") {
				w.t.Errorf("gone %v: %v", gone, err)
			}
		}
		_ = change(setup.MemberChange{Old: "n2", New: fresh.described(), Gone: true}) // as it says; writes cannot go on with three
		if owns, _ := w.nodes[0].replica().Config().Work("n6"); owns == 0 {
			w.t.Error("n6 has not taken the place of n2")
		}
	})
}
