package commitlog_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/memnet"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// waitDiverged waits until p has stopped, for a reason that says so.
func (n *node) waitDiverged(p dsv.Partition, say string) {
	n.t.Helper()
	n.until("divergence", func() bool { return n.diverged[p] != "" })
	n.mu.Lock()
	defer n.mu.Unlock()
	if !strings.Contains(n.diverged[p], say) {
		n.t.Errorf("partition %d stopped because %q, want something of %q", p, n.diverged[p], say)
	}
}

// stands checks that p has stopped for good and the others go on.
func (n *node) stands(w *world, p, other dsv.Partition) {
	n.t.Helper()
	if err := n.Append(p, nil, func(int64, error) { n.t.Error("done called") }); err != commitlog.ErrDiverged {
		n.t.Errorf("append to a stopped partition: %v", err)
	}
	before := len(n.get(other))
	n.append(other, "goes on")
	n.waitCount(other, before+1)
}

// A cursor that is not in the log any more stops its partition.
func TestDivergedAtStart(t *testing.T) {
	long.Slow(t)
	w := newWorld(t)
	a := w.start()
	for k := range 5 {
		a.append(0, fmt.Sprint(k))
	}
	a.append(3, "other")
	id := a.TopicID(0)
	lost := kadm.Offsets{}
	lost.AddOffset(w.cfg.Cluster+".log", 0, 3, -1)
	if _, err := w.admin().DeleteRecords(ctx(t), lost); err != nil {
		t.Fatal(err)
	}
	b := w.open()
	b.read(map[dsv.Partition]commitlog.Cursor{
		0:                  {Next: 1, Epoch: 0, TopicID: id},
		1:                  {Next: 7, Epoch: -1, TopicID: id},
		commitlog.Control:  {Next: 1, Epoch: 99},
		dsv.Partition(0x3): {Next: 1, Epoch: 0, TopicID: id},
	})
	b.waitDiverged(0, "begins at offset 3")
	b.waitDiverged(1, "ends at offset 0")
	b.waitDiverged(commitlog.Control, "records lost")
	b.stands(w, 0, 3)
	if rs := b.get(0); len(rs) > 0 {
		t.Errorf("records of a stopped partition: %+v", rs)
	}
}

// Records that vanish under a reader before it came to them stop it.
func TestDivergedGap(t *testing.T) {
	w := newWorld(t)
	w.start().append(0, "0")
	w.start().append(0, "1")
	a := w.open()
	// A fetch under way is all that knows of the offset: trim before it begins.
	lost := kadm.Offsets{}
	lost.AddOffset(w.cfg.Cluster+".log", 0, 1, -1)
	if _, err := w.admin().DeleteRecords(ctx(t), lost); err != nil {
		t.Fatal(err)
	}
	a.read(nil)
	a.waitDiverged(0, "begins at offset 1")
	a.stands(w, 0, 1)
}

// waitGone waits until n says that there is no log any more. It takes no records then, and nothing diverges.
func (n *node) waitGone(topic string) {
	n.t.Helper()
	eventually(n.t, "gone", 15*time.Second, func() bool { return n.GoneTopics() == topic })
	for _, p := range n.Partitions() {
		if err := n.Append(p, nil, func(int64, error) { n.t.Error("done called") }); !errors.Is(err, commitlog.ErrUnresponsive) {
			n.t.Errorf("append to partition %d: %v", p, err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.diverged) > 0 {
		n.t.Errorf("diverged: %v", n.diverged)
	}
}

// Without its topic the log is gone for whoever follows it, also when a topic of the same name has
// more records than before.
func TestGone(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		t.Run(fmt.Sprintf("made anew %v", recreated), func(t *testing.T) {
			w := newWorld(t)
			a := w.start()
			a.append(0, "x")
			a.append(0, "x")
			a.append(commitlog.Control, "x")
			a.waitCount(0, 2)
			a.waitCount(commitlog.Control, 1)
			topic := w.cfg.Cluster + ".log"
			if _, err := w.admin().DeleteTopics(ctx(t), topic); err != nil {
				t.Fatal(err)
			}
			if !recreated {
				a.waitGone(topic)
				return
			}
			eventually(t, "made again", 10*time.Second, func() bool { return commitlog.Init(ctx(t), w.cfg) == nil })
			cl := w.raw()
			for range 5 {
				w.put(cl, 0, &kgo.Record{Value: []byte("new")})
			}
			a.waitGone(topic)
			if rs := a.get(0); len(rs) != 2 {
				t.Errorf("read on in the new topic: %+v", rs)
			}
		})
	}
}

// A topic switched to CreateTime stops at the first record without an append time.
func TestDivergedCreateTime(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.append(0, "x")
	a.waitCount(0, 1)
	restore := func() { w.alter(".log", "message.timestamp.type", "LogAppendTime") }
	if w.broker != nil {
		restore = w.broker.ServeCreateTime()
	} else {
		w.alter(".log", "message.timestamp.type", "CreateTime")
	}
	for stopped := false; !stopped; { // the leader may learn of the setting late
		_, err := a.try(0, "y")
		if stopped = err == commitlog.ErrDiverged; err != nil && !stopped {
			t.Fatal(err)
		}
	}
	a.waitDiverged(0, "has no append time")
	restore()
	a.stands(w, 0, commitlog.Control)
}

// A log that lost its tail (an unclean election, a disk put back) stops whoever
// had read it.
func TestDivergedTail(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	network := memnet.New() // A real port could be taken while the broker restarts.
	w := embedded(t, commitlog.BrokerConfig{DataDir: dir, NetListen: network.Listen})
	w.cfg.Dial = network.DialFrom("n")
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	a.append(0, "0")
	a.append(1, "0")
	a.waitCount(0, 1)
	a.waitCount(1, 1)
	addr := w.broker.Addrs()[0]
	_ = w.broker.Close()
	copyDir(t, dir, dir+"-old")
	b, err := faults.StartBroker(commitlog.BrokerConfig{DataDir: dir, Listen: addr, NetListen: network.Listen})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the broker is heard again", 5*time.Second, func() bool { return !a.Unresponsive(0) })
	a.append(0, "1")
	a.waitCount(0, 2)
	_ = b.Close()
	if b, err = faults.StartBroker(commitlog.BrokerConfig{DataDir: dir + "-old", Listen: addr, NetListen: network.Listen}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	a.waitDiverged(0, "records lost")
	eventually(t, "the broker is heard again", 5*time.Second, func() bool { return !a.Unresponsive(1) })
	a.stands(w, 0, 1)
}
