package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// A move is interrupted when the old log is closed, and then a node dies. The same command must get writes going again.
func TestMoveGoesOnWithoutANode(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t, dir, 4, &counts{})
		defer r.close()
		old := r.anotherBroker()
		defer old.Close()
		move := func(ctx context.Context, out io.Writer) error {
			tool, key := r.openTool(out)
			defer tool.Close()
			done := make(chan error, 1)
			go func() { done <- rebuild.Move(ctx, tool, key, r.broker.Addrs(), rebuild.Options{Newest: true}) }()
			for len(done) == 0 {
				time.Sleep(100 * time.Millisecond)
				r.supervise()
			}
			return <-done
		}
		ctx, stop := context.WithCancel(r.ctx)
		defer stop()
		if move(ctx, &trigger{on: "has closed the log", f: stop}) == nil {
			t.Fatal("the move was not interrupted")
		}
		r.kill(true, r.nodes[4])
		time.Sleep(10 * time.Second)
		r.must(move(r.ctx, r.story))
		if g := r.nodes[0].replica().Log.Generation(); g == 0 {
			t.Error("n1 follows the old log")
		}
	})
}

// moveTo is dsvctl log move to the newest broker. Meanwhile a node that ends for the new log starts again.
func (w *world) moveTo(ctx context.Context, said io.Writer, how rebuild.Options) error {
	tool, key := w.openTool(said)
	defer tool.Close()
	done := make(chan error, 1)
	go func() { done <- rebuild.Move(ctx, tool, key, w.broker.Addrs(), how) }()
	for len(done) == 0 {
		w.restartFor(time.Second)
	}
	return <-done
}

// edit replaces some text in a file.
func (w *world) edit(path, old, now string) {
	text, err := os.ReadFile(path)
	w.must(err)
	if !bytes.Contains(text, []byte(old)) {
		w.t.Fatalf("%s lacks %q:\n%s", path, old, text)
	}
	w.must(os.WriteFile(path, bytes.Replace(text, []byte(old), []byte(now), 1), 0o600))
}

// A node would look for other topics on the new Kafka, so it could never follow. Writes must go on until that is fixed.
func TestMoveClosesNothingThatNodesCannotFollow(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		defer w.anotherBroker().Close()
		const right, wrong = "\nlog:\n", "\nlog:\n    kafka: {topic_prefix: a.}\n"
		w.edit(w.lay.NodeConfig("n2"), right, wrong)
		if err := w.moveTo(context.Background(), io.Discard, rebuild.Options{}); !strings.Contains(fmt.Sprint(err), "n2 would look for topics") {
			w.t.Fatal(err)
		}
		w.put(1, simPath("K1"), "v")
		w.edit(w.lay.NodeConfig("n2"), wrong, right)
		w.must(w.moveTo(context.Background(), io.Discard, rebuild.Options{}))
		w.restartFor(30 * time.Second)
		w.put(1, simPath("K2"), "v")
	})
}

// A move is interrupted when the old log is closed, and one node has not read the last change of keys.
func TestMoveGoesOnWhileANodeLags(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		old := w.broker.Addrs()[0]
		w.stopNode(4)
		w.between = func(s *slot, addr string, c net.Conn) (net.Conn, error) {
			if s.id == "n5" && addr == old {
				return nil, errors.Join(memnet.ErrRefused, c.Close())
			}
			return c, nil
		}
		w.start(4)
		tool, key := w.openTool(io.Discard)
		w.must(rekey.Replace(context.Background(), tool, key, ""))
		tool.Close()
		time.Sleep(10 * time.Second)
		defer w.anotherBroker().Close()
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		if err := w.moveTo(ctx, &trigger{on: "has closed the log", f: stop}, rebuild.Options{}); ctx.Err() == nil || err == nil {
			w.t.Fatalf("the move was not interrupted: %v", err)
		}
		time.Sleep(10 * time.Second)
		w.must(w.moveTo(context.Background(), io.Discard, rebuild.Options{}))
		w.restartFor(30 * time.Second)
		w.put(4, simPath("K1"), "v")
	})
}

// A node has to stay off, since it may be compromised. The log moves only with --newest.
func TestMoveBeginsWithoutANode(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		defer w.anotherBroker().Close()
		w.stopNode(1)
		if err := w.moveTo(context.Background(), io.Discard, rebuild.Options{}); !strings.Contains(fmt.Sprint(err), "add --newest") {
			w.t.Fatal(err)
		}
		w.put(0, simPath("K1"), "v")
		w.must(w.moveTo(context.Background(), io.Discard, rebuild.Options{Newest: true}))
		w.start(1)
		w.restartFor(time.Minute)
		w.put(1, simPath("K2"), "v")
	})
}

// The power fails when the files name the new brokers already. No disk has synced the last COMMIT, which only the old Kafka has.
func TestAPowerCutBeforeAMove(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		w.put(0, simPath("K1"), "old")
		time.Sleep(10 * time.Second)
		old := w.anotherBroker()
		defer old.Close()
		for _, s := range w.nodes {
			w.net.DelayBoth(s.logHost, brokerHost, 20*time.Millisecond)
		}
		time.Sleep(time.Second)
		time.AfterFunc(25*time.Millisecond, func() { // it is staged, and not applied
			for _, s := range w.nodes {
				w.copyData(s, s.data+".synced")
			}
		})
		w.put(0, simPath("K1"), "new")
		w.kill(true, w.nodes...)
		for i, s := range w.nodes {
			w.must(os.Rename(s.data+"/store/STORE.LOCK", s.data+".synced/store/STORE.LOCK")) // so it is the same disk
			w.putBack(s, s.data+".synced")
			w.start(i)
		}
		w.restartFor(15 * time.Second)
		if err := w.moveTo(context.Background(), io.Discard, rebuild.Options{Newest: true}); !strings.Contains(fmt.Sprint(err), "Name the old brokers") {
			w.t.Fatalf("the move says: %v", err)
		}
		from, to := old.Addrs()[0], w.broker.Addrs()[0]
		if top, err := setup.LoadTopology(w.lay.Topology()); err != nil || top.Log.Brokers[0] != from {
			w.t.Errorf("after the refusal the directory names %v: %v", top.Log.Brokers, err)
		}
		for i, s := range w.nodes {
			w.stopNode(i)
			w.edit(w.lay.NodeConfig(s.id), to, from)
			w.start(i)
		}
		w.restartFor(15 * time.Second)
		for _, s := range w.nodes {
			w.edit(w.lay.NodeConfig(s.id), from, to)
		}
		w.must(w.moveTo(context.Background(), io.Discard, rebuild.Options{}))
		w.restartFor(20 * time.Second)
		w.mustRead(0, "K1", "new")
	})
}

// A node is off during a move, and starts with the old brokers, which have the closed log or are off for good.
func TestANodeThatMissedAMoveRefuses(t *testing.T) {
	for _, oldRuns := range []bool{true, false}[:long.Choose(1, 2)] {
		withTLS(t, func(w *world) {
			w.stopNode(4)
			from := w.broker.Addrs()[0]
			old := w.anotherBroker()
			defer old.Close()
			to := w.broker.Addrs()[0]
			w.edit(w.lay.NodeConfig("n5"), to, from)
			w.must(w.moveTo(w.t.Context(), io.Discard, rebuild.Options{Newest: true}))
			w.restartFor(5 * time.Second)
			w.put(0, simPath("K1"), "new")
			if !oldRuns {
				w.must(old.Close())
			}

			w.start(4)
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				if w.nodes[4].takes(w.token) {
					w.t.Fatal("it serves what it had before the move")
				}
			}
			if err := w.nodes[4].replica().Health.CanAuthenticate(); !strings.Contains(fmt.Sprint(err), "log.brokers") {
				w.t.Errorf("it does not say what to do: %v", err)
			}
			w.edit(w.lay.NodeConfig("n5"), from, to)
			w.restartFor(20 * time.Second)
			w.mustRead(4, "K1", "new")
		})
	}
}
