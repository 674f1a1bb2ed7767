package sim

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

// island cuts n5, n6 and n7 off from the other nodes. They hear each other, and the operator reaches them.
func (w *world) island() {
	for b := 4; b < 7; b++ {
		for _, a := range []int{0, 1, 2, 3, 7} {
			w.net.CutBoth(host(b), host(a))
		}
	}
}

// startStaleLeader leaves node first and the nodes after it with a stale leader: it tells the end
// of the log as it was, and takes no records. That lasts until end is called.
func (w *world) startStaleLeader(first int) (end func()) { return w.fork(w.nodes[first:], false) }

// fork gives some nodes a broker of their own, which begins with a copy of the log. With room it takes their records.
// That lasts until end is called.
func (w *world) fork(some []*slot, room bool) (end func()) {
	synctest.Wait()
	w.must(os.CopyFS(filepath.Join(w.dir, "deposed"), os.DirFS(filepath.Join(w.dir, "broker0"))))
	b, err := faults.StartBroker(commitlog.BrokerConfig{DataDir: filepath.Join(w.dir, "deposed"), Listen: staleLeaderHost + ":9092", Advertise: w.broker.Addrs()[0],
		NetListen: w.net.Listen, Room: func() bool { return room }})
	w.must(err)
	w.atStaleLeader.Store(&some)
	for _, s := range some {
		w.net.Reset(s.logHost, brokerHost)
	}
	return func() { w.atStaleLeader.Store(nil); _ = b.Close() }
}

// A holder, a learner and a new member agree with each other and with their broker, but have all missed a write.
// Their word must not let the tool remove the node that has the third shard.
func TestNodesThatAreCutOffTogetherDoNotCountAsInSync(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		n6, n7 := w.newSlot(5), w.newSlot(6)
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: n7.described()}))
		ch := membership.Change{Old: "n2", New: n6.described()}
		_ = w.changeMembers(context.Background(), io.Discard, ch) // it waits for n6 in vain
		w.nodes = append(w.nodes, n6, n7)
		w.boot(n6, false)
		w.boot(n7, false)
		time.Sleep(20 * time.Second)
		defer w.startStaleLeader(4)()
		w.island()
		w.put(0, simPath("K1"), "v")
		time.Sleep(40 * time.Second)
		w.crash(2, true)
		time.Sleep(30 * time.Second)
		if err := w.changeMembers(context.Background(), io.Discard, ch); dsv.CodeOf(err) != dsv.CodeNotReady {
			w.t.Errorf("the change does not wait: %v", err)
		}
	})
}

func TestNodesThatAreCutOffTogetherAllowNoGone(t *testing.T) {
	long.Only(t)
	for _, log := range []string{"none", "false and quiet", "false"} {
		t.Run(log, func(t *testing.T) { goneBesideAnIsland(t, log) })
	}
}

func goneBesideAnIsland(t *testing.T, log string) {
	withTLS(t, func(w *world) {
		for i := 5; i < 8; i++ {
			s := w.newSlot(i)
			w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: s.described()}))
			w.nodes = append(w.nodes, s)
			w.boot(s, false)
		}
		time.Sleep(30 * time.Second)
		if log != "none" {
			defer w.fork(w.nodes[4:7], true)()
		}
		w.island()
		for i := 4; i < 7 && log == "none"; i++ {
			w.net.CutBoth(host(i), brokerHost)
		}
		w.put(0, simPath("K1"), "v")
		if time.Sleep(2 * time.Second); log == "false" {
			_, err := w.nodes[4].replica().Appender.Barrier(context.Background(), 0)
			w.must(err)
		}
		time.Sleep(30 * time.Second)
		w.crash(2, true)
		w.stopNode(1)
		time.Sleep(10 * time.Second)
		err := w.changeMembers(context.Background(), io.Discard, membership.Change{Old: "n2", New: w.nodes[7].described(), Gone: true})
		if removed := w.nodes[0].replica().Partitions.Config().Removed; len(removed) > 0 {
			w.t.Errorf("%v is removed, and two shards of K1 are left: %v", removed, err)
		}
	})
}

// To prove that a node is in sync must not take a round trip for each partition.
func TestMembersChangeFarFromKafka(t *testing.T) {
	long.Only(t)
	withPartitions(t, 64, func(w *world) {
		w.crash(1, false)
		for i := range w.nodes {
			w.net.DelayBoth(host(i), brokerHost, 100*time.Millisecond)
		}
		time.Sleep(3 * time.Second)
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{Old: "n2", New: w.newSlot(5).described(), Compromised: true, Dry: true}))
		if h, err := w.backup(0); err != nil || h.Shortfall() != "" {
			w.t.Errorf("the backup: %q, %v", h.Shortfall(), err)
		}
	})
}

// n5 hears from the others that it is behind, and cannot pull from them. A watcher must learn that, and go to another node.
func TestAWatchEndsAtAStaleLeader(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		ctx, p := context.Background(), simPath("K1")
		w.put(0, p, "old")
		time.Sleep(20 * time.Second)
		c, s, _ := w.session(4)
		first, err := c.Watches.Changes(ctx, s, p.NS, "", nil)
		w.must(err)
		defer w.startStaleLeader(4)()
		w.withoutPulls(func() { w.put(0, p, "new") })
		time.Sleep(20 * time.Second)
		if ch, err := c.Watches.Changes(ctx, s, p.NS, "", &first.Position); err == nil {
			w.t.Errorf("the watch goes on, with %d changes", len(ch.Changes))
		}
		if f, err := c.Secrets.Get(ctx, s, p, dsv.ReadOptions{Consistency: dsv.Local}); err == nil && f.Lag == 0 {
			w.t.Errorf("a local read gives %q without lag", f.Value.Reveal())
		}
		if out, err := c.Secrets.Namespaces(ctx, s, dsv.ListOptions{Limit: 10}); err == nil {
			w.t.Errorf("it lists namespaces, and may lack some: %v", out.Namespaces)
		}
	})
}

// k nodes confirm each other, and their leader tells them that they have all. But they have staged the write that they lack.
func TestBackupsAtAStaleLeaderWarn(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		p := simPath("K1")
		w.put(0, p, "old")
		time.Sleep(20 * time.Second)
		before := w.nodes[2].replica().Partitions.Applied(0)
		if h, err := w.backup(2); err != nil || h.Shortfall() != "" || w.nodes[2].replica().Partitions.Applied(0) != before {
			w.t.Errorf("the backup of a quiet cluster warns, or writes to the log: %q, %v", h.Shortfall(), err)
		}
		defer w.startStaleLeader(2)()
		w.put(0, p, "new")
		for _, wait := range []time.Duration{0, 5 * time.Minute} {
			time.Sleep(wait)
			silent := 0
			for i := 2; i < 5; i++ {
				if h, err := w.backup(i); err == nil && h.Shortfall() == "" {
					silent++
				}
			}
			if silent > 1 { // n - w may have missed the write altogether
				w.t.Errorf("after %v, %d backups lack the write and do not warn", wait, silent)
			}
		}
		lagging := 0
		for _, s := range w.nodes[2:] {
			if s.replica().Freshness.Lag(0) > 0 {
				lagging++
			}
		}
		if lagging < 2 {
			w.t.Errorf("only %d nodes tell of a lag", lagging)
		}
	})
}
