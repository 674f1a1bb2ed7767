package sim

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/setup"
)

// changeMembers runs dsvctl member for at most a minute.
func (w *world) changeMembers(ctx context.Context, out io.Writer, ch setup.MemberChange) error {
	tool, key := w.openTool(out)
	defer func() { _ = tool.Close() }()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return tool.ChangeMembers(ctx, key, ch)
}

// --stolen is stopped just when its CONFIG is in the log, and run again, as it says.
func TestAnInterruptedChangeSaysWhatIsLeftToDo(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		w.crash(1, false)
		w.net.DelayBoth("operator", brokerHost, 20*time.Millisecond)
		fresh := w.newSlot(5)
		ch := setup.MemberChange{Old: "n2", New: fresh.described(), Stolen: true}
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() {
			for ctx.Err() == nil && len(w.nodes[0].replica().Config().Removed) == 0 {
				time.Sleep(time.Millisecond)
			}
			cancel()
		}()
		if w.changeMembers(ctx, io.Discard, ch) == nil {
			w.t.Fatal("the first run was not stopped")
		}
		var out strings.Builder
		if w.changeMembers(context.Background(), &out, ch) == nil {
			w.t.Fatal("it ends without the new machine")
		}
		for _, want := range []string{"Carry", "Make new backups", "The thief still has", "to those who can open nodes", "Renew every other copy"} {
			if !strings.Contains(out.String(), want) {
				w.t.Errorf("the second run does not say %q", want)
			}
		}
		w.nodes = append(w.nodes, fresh)
		w.boot(fresh, false)
		w.must(w.changeMembers(context.Background(), io.Discard, ch))
	})
}

// A member that owns nothing is replaced by itself. That once removed it, and told the operator to start it.
func TestAMemberDoesNotReplaceItself(t *testing.T) {
	withTLS(t, func(w *world) {
		n6 := w.newSlot(5).described()
		w.must(w.changeMembers(context.Background(), io.Discard, setup.MemberChange{New: n6}))
		err := w.changeMembers(context.Background(), io.Discard, setup.MemberChange{Old: "n6", New: n6, Gone: true})
		if err == nil || !strings.Contains(err.Error(), "another name") {
			w.t.Error(err)
		}
	})
}

// A replacement is stopped, the new node fills its disk, and then all but k-1 owners die: it has the k-th shard.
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
	time.Sleep(time.Second)
	change := func(ch setup.MemberChange) error { return w.changeMembers(context.Background(), io.Discard, ch) }
	fresh := w.newSlot(q.N)
	heir := fresh.described()
	_ = change(setup.MemberChange{Old: "n2", New: heir})
	w.nodes = append(w.nodes, fresh)
	w.boot(fresh, false)
	time.Sleep(time.Minute)
	for i := 1; i <= q.N-q.K+1; i++ {
		w.crash(i, true)
	}
	if restart {
		w.stopNode(0)
		w.boot(w.nodes[0], false)
	}
	time.Sleep(30 * time.Second) // by then the owners that are left are not whole
	for _, gone := range []bool{false, true} {
		if err := change(setup.MemberChange{Old: heir.ID, Gone: gone}); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "keep it") {
			w.t.Errorf("gone %v: %v", gone, err)
		}
	}
	gone := setup.MemberChange{Old: "n2", New: heir, Gone: true}
	if err := change(gone); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "Nodes come and go") {
		w.t.Fatalf("too few owners confirm each other, and it says: %v", err)
	}
	w.start(2) // from here on as docs/OPERATIONS.md says
	time.Sleep(30 * time.Second)
	tool, key := w.openTool(io.Discard)
	w.must(tool.ReplaceKey(context.Background(), key, "n3"))
	w.must(tool.Close())
	w.stopNode(2)
	w.start(2)
	time.Sleep(time.Minute)
	err := change(gone) // it goes on waiting for the other lost machines
	time.Sleep(time.Minute)
	c, s, _ := w.session(0)
	if got, err2 := c.Get(context.Background(), s, simPath("K1"), dsv.ReadOptions{}); string(got.Value.Reveal()) != "v" {
		w.t.Errorf("--gone: %v; the read: %v", err, err2)
	}
	if holes := w.nodes[2].replica().Stats().Holes; holes > 0 {
		w.t.Errorf("n3 still has %d holes", holes)
	}
}

// The command can wait for hours. What the operator edits meanwhile stays, and he need not keep a copy of the log key.
func TestAChangeOfMembersKeepsEdits(t *testing.T) {
	withTLS(t, func(w *world) {
		w.must(os.Remove(w.lay.LogKey()))
		fresh, done := w.newSlot(5), make(chan error, 1)
		go func() {
			done <- w.changeMembers(context.Background(), io.Discard, setup.MemberChange{Old: "n2", New: fresh.described()})
		}()
		time.Sleep(10 * time.Second)
		text, err := os.ReadFile(w.lay.Topology())
		w.must(err)
		w.must(os.WriteFile(w.lay.Topology(), []byte(strings.Replace(string(text), "data_dir: ", "data_dir: /edited/", 1)), 0o600))
		w.nodes = append(w.nodes, fresh)
		w.boot(fresh, false)
		w.must(<-done)
		if text, _ := os.ReadFile(w.lay.Topology()); !strings.Contains(string(text), "/edited/") {
			w.t.Errorf("the edit is gone:\n%s", text)
		}
	})
}

func TestAChangeOfMembersNamesWhoDoesNotCount(t *testing.T) {
	withTLS(t, func(w *world) {
		w.net.CutBoth(host(3), brokerHost)
		time.Sleep(20 * time.Second)
		var out strings.Builder
		w.must(w.changeMembers(context.Background(), &out, setup.MemberChange{Old: "n2", New: w.newSlot(5).described(), Dry: true}))
		if strings.Count(out.String(), "does not count") != 1 || !strings.Contains(out.String(), "n4  does not count") {
			w.t.Errorf("it says:\n%s", &out)
		}
	})
}
