package sim

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/tests/kit/long"
)

// changeMembers runs dsvctl member for at most a minute.
func (w *world) changeMembers(ctx context.Context, out io.Writer, ch membership.Change) error {
	tool, key := w.openTool(out)
	defer func() { _ = tool.Close() }()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return membership.Apply(ctx, tool, key, ch)
}

// --stolen is stopped just when its CONFIG is in the log, and run again, as it says.
func TestAnInterruptedChangeSaysWhatIsLeftToDo(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		w.crash(1, false)
		w.net.DelayBoth("operator", brokerHost, 20*time.Millisecond)
		fresh := w.newSlot(5)
		ch := membership.Change{Old: "n2", New: fresh.described(), Compromised: true}
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() {
			for ctx.Err() == nil && len(w.nodes[0].replica().Partitions.Config().Removed) == 0 {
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
		for _, want := range []string{"Copy ", " as /etc/dsv", "The thief still has", "to the key custodians"} {
			if !strings.Contains(out.String(), want) {
				w.t.Errorf("the second run does not say %q", want)
			}
		}
		w.nodes = append(w.nodes, fresh)
		w.boot(fresh, false)
		w.must(w.changeMembers(context.Background(), io.Discard, ch))
	})
}

// A member that holds no partition is replaced by itself. That once removed it, and told the operator to start it.
func TestAMemberDoesNotReplaceItself(t *testing.T) {
	withTLS(t, func(w *world) {
		n6 := w.newSlot(5).described()
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: n6}))
		err := w.changeMembers(context.Background(), io.Discard, membership.Change{Old: "n6", New: n6, Gone: true})
		if err == nil || !strings.Contains(err.Error(), "another name") {
			w.t.Error(err)
		}
	})
}

// The command can wait for hours. What the operator edits meanwhile stays, and he need not keep a copy of the log key.
func TestAChangeOfMembersKeepsEdits(t *testing.T) {
	withTLS(t, func(w *world) {
		w.must(os.Remove(w.lay.LogKey()))
		fresh, done := w.newSlot(5), make(chan error, 1)
		go func() {
			done <- w.changeMembers(context.Background(), io.Discard, membership.Change{Old: "n2", New: fresh.described()})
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
		w.must(w.changeMembers(context.Background(), &out, membership.Change{Old: "n2", New: w.newSlot(5).described(), Dry: true}))
		if strings.Count(out.String(), "cannot be counted on") != 1 || !strings.Contains(out.String(), "n4  cannot be counted on") {
			w.t.Errorf("it says:\n%s", &out)
		}
	})
}
