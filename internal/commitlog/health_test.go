package commitlog_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/memnet"
	"github.com/twmb/franz-go/pkg/kerr"
)

// pausable is a world on a real Kafka, whose brokers can be paused all at once.
func pausable(t *testing.T) (w *world, pause, resume func()) {
	w = newWorld(t)
	c, err := kafka.Load(os.Getenv("DSV_TEST_KAFKA_DIR"))
	if err != nil {
		w.t.Skip("no control over the brokers: DSV_TEST_KAFKA_DIR is not set")
	}
	each := func(f func(int) error) {
		for i := range c.Brokers() {
			if err := f(i + 1); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	w.t.Cleanup(func() { each(c.Resume) })
	return w, func() { each(c.Pause) }, func() { each(c.Resume) }
}

// When the brokers stop responding, Healthy ends after 100 ms of waiting, Unresponsive begins after a second, and
// Append never blocks and buffers nothing more. When they are back, the log recovers by itself, and what was buffered
// arrives once, in order.
func TestPaused(t *testing.T) {
	bubble(t, func(t *testing.T, _ *world, a *node, network *memnet.Net) {
		testPaused(t, a, 0, func() { network.CutBoth("n", brokers) }, func() { network.HealBoth("n", brokers) })
	})
	if os.Getenv("DSV_TEST_KAFKA") != "" {
		w, pause, resume := pausable(t)
		testPaused(t, w.start(), long.Choose(long.Timeout, 100*time.Millisecond), pause, resume)
	}
}

// testPaused lets each duration be off by slack, which is zero on simulated time.
func testPaused(t *testing.T, a *node, slack time.Duration, pause, resume func()) {
	if a.Healthy() {
		t.Error("good before any acknowledgement")
	}
	a.append(0, "0")
	if !a.Healthy() || a.Unresponsive(0) {
		t.Errorf("after an acknowledgement: good %v, silent %v", a.Healthy(), a.Unresponsive(0))
	}
	pause()
	begin := time.Now()
	acks := make(chan int64, 10)
	for k := 1; k <= 3; k++ {
		if err := a.Append(0, fmt.Append(nil, k), func(off int64, err error) {
			if err != nil {
				off = -1
			}
			acks <- off
		}); err != nil {
			t.Fatal(err)
		}
	}
	if d := time.Since(begin); d > slack {
		t.Errorf("three appends took %v", d)
	}
	eventually(t, "not good", 400*time.Millisecond+slack, func() bool { return !a.Healthy() })
	for p := range dsv.Partition(partitions) {
		eventually(t, "silent", 2*time.Second+slack, func() bool { return a.Unresponsive(p) })
	}
	if d := time.Since(begin); d < 700*time.Millisecond-slack || d > 1600*time.Millisecond+slack {
		t.Errorf("silent after %v", d)
	}
	if err := a.Append(1, nil, func(int64, error) { t.Error("done called") }); !errors.Is(err, commitlog.ErrUnresponsive) {
		t.Errorf("append to a silent partition: %v", err)
	}
	if _, err := a.EndOffset(ctx(t), 1); !errors.Is(err, commitlog.ErrUnresponsive) {
		t.Errorf("end offset of a silent partition: %v", err)
	}
	s := a.Stats()
	if s.Oldest < 500*time.Millisecond-slack || s.Appended != 4 || s.Acked != 1 {
		t.Errorf("statistics: %+v", s)
	}
	resume()
	for p := range dsv.Partition(partitions) {
		eventually(t, "not silent", time.Second+slack, func() bool { return !a.Unresponsive(p) })
	}
	for k := int64(1); k <= 3; k++ {
		if off := <-acks; off != k {
			t.Errorf("record %d has offset %d", k, off)
		}
	}
	for k, r := range a.waitCount(0, 4) {
		if string(r.Body) != fmt.Sprint(k) {
			t.Errorf("record %d is %q", k, r.Body)
		}
	}
	a.append(0, "4")
	if !a.Healthy() {
		t.Error("not good after the return")
	}
}

// An idle log is neither unresponsive nor healthy, whether it is read or not.
func TestIdle(t *testing.T) {
	bubble(t, func(t *testing.T, w *world, a *node, _ *memnet.Net) { testIdle(t, a, w.open()) })
	if os.Getenv("DSV_TEST_KAFKA") != "" && long.Enabled() { // A real broker is unresponsive whenever the machine stalls.
		w := newWorld(t)
		testIdle(t, w.start(), w.open())
	}
}

func testIdle(t *testing.T, reading, resting *node) {
	reading.append(0, "x")
	begin := time.Now()
	for time.Since(begin) < 1500*time.Millisecond {
		for p := range dsv.Partition(partitions) {
			if reading.Unresponsive(p) || resting.Unresponsive(p) {
				t.Fatalf("silent after %v", time.Since(begin))
			}
		}
		select {
		case <-reading.news:
		case <-time.After(20 * time.Millisecond):
		}
	}
	if reading.Healthy() {
		t.Error("good without a recent acknowledgement")
	}
}

// All brokers gone: unresponsive within the second, and back within another by itself.
func TestBrokerRestart(t *testing.T) { synctest.Test(t, testBrokerRestart) }

func testBrokerRestart(t *testing.T) {
	dir := t.TempDir()
	network := memnet.New()
	w := embedded(t, commitlog.BrokerConfig{DataDir: dir, NetListen: network.Listen})
	w.cfg.Dial = network.DialFrom("n")
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	a.append(0, "0")
	addr := w.broker.Addrs()[0]
	_ = w.broker.Close()
	acks := make(chan error, 1)
	if err := a.Append(0, []byte("1"), func(_ int64, err error) { acks <- err }); err != nil {
		t.Fatal(err)
	}
	if d := eventually(t, "silent", 2*time.Second, func() bool { return a.Unresponsive(0) }); d < 500*time.Millisecond || d > 1300*time.Millisecond {
		t.Errorf("silent after %v", d)
	}
	b, err := faults.StartBroker(commitlog.BrokerConfig{DataDir: dir, Listen: addr, NetListen: network.Listen})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	eventually(t, "not silent", time.Second, func() bool { return !a.Unresponsive(0) })
	if err := <-acks; err != nil {
		t.Error(err)
	}
	a.append(0, "2")
	for k, r := range a.waitCount(0, 3) {
		if string(r.Body) != fmt.Sprint(k) || r.Offset != int64(k) {
			t.Errorf("record %d is %+v", k, r)
		}
	}
}

// After a power cut, a broker may respond although it no longer leads anything. A node that took it for the leader
// would wait for records forever, and not serve what it can without the log.
func TestAPartitionWithoutALeaderIsUnresponsive(t *testing.T) {
	var all []int32
	for p := range int32(partitions) {
		all = append(all, p)
	}
	for name, leaderless := range map[string][]int32{"all": all, "one": {1}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world, reading *node, network *memnet.Net) {
				network.DelayBoth("n", brokers, 5*time.Millisecond) // The client repeats a refused fetch at once.
				reading.append(1, "before")
				reading.waitCount(1, 1)
				starting := w.open()
				end := faults.RemoveLeaders(w.broker, leaderless...)
				starting.read(nil)
				nodes := map[string]*node{"reading": reading, "starting": starting}

				time.Sleep(5 * time.Second)
				for state, n := range nodes {
					if !n.Unresponsive(1) || n.Outage().Cause != commitlog.NoLeader {
						t.Errorf("a node that is %s: unresponsive %v, outage %+v", state, n.Unresponsive(1), n.Outage())
					}
					if got, want := n.Unresponsive(0), slices.Contains(leaderless, 0); got != want {
						t.Errorf("a node that is %s: partition 0 is unresponsive %v", state, got)
					}
				}

				end()
				for _, n := range nodes {
					eventually(t, "the log is up", 2*time.Second, func() bool { return !n.Down() })
				}
				starting.append(1, "after")
				for _, n := range nodes {
					n.waitCount(1, 2)
				}
			})
		})
	}
}

// Acknowledgements that get lost after the append lead to copies, but no record is lost or overtaken.
func TestProduceErrors(t *testing.T) {
	t.Parallel()
	w := embedded(t, commitlog.BrokerConfig{Memory: true})
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	want := 0
	for range 3 {
		for _, fault := range []func(){func() { faults.DropProduceAcks(w.broker, 2) }, func() { faults.FailProduce(w.broker, 1) }, w.broker.CutConnections, func() {}} {
			fault()
			a.append(0, fmt.Sprint(want))
			want++
		}
	}
	last := a.append(0, "last")
	rs := slices.CompactFunc(a.waitCount(0, int(last)+1)[:last], func(a, b commitlog.Record) bool { return string(a.Body) == string(b.Body) })
	if len(rs) != want {
		t.Errorf("%d records, want %d", len(rs), want)
	}
	for k, r := range rs {
		if string(r.Body) != fmt.Sprint(k) {
			t.Errorf("record %d is %q", k, r.Body)
		}
	}
	if s := a.Stats(); s.Acked != s.Appended {
		t.Errorf("%d of %d appended records were acknowledged", s.Acked, s.Appended)
	}
}

// Leaders move; nothing is lost and nobody is unresponsive for long.
func TestLeaderMoves(t *testing.T) {
	t.Parallel()
	w := several(t, commitlog.BrokerConfig{Memory: true}, 3)
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a, b := w.start(), w.start()
	const rounds = 5
	for k := range rounds {
		a.append(0, fmt.Sprint(k))
		if err := w.broker.MoveLeaders(w.cfg); err != nil {
			t.Fatal(err)
		}
	}
	a.append(0, fmt.Sprint(rounds))
	for _, n := range []*node{a, b} {
		for k, r := range n.waitCount(0, rounds+1) {
			if string(r.Body) != fmt.Sprint(k) || r.Offset != int64(k) {
				t.Errorf("record %d is %+v", k, r)
			}
		}
		if len(n.diverged) > 0 {
			t.Errorf("diverged: %v", n.diverged)
		}
	}
	if rs := a.get(0); rs[rounds].Epoch <= rs[0].Epoch {
		t.Errorf("epochs do not grow: %d, %d", rs[0].Epoch, rs[rounds].Epoch)
	}
}

// A broker that answers and has no room takes no records. The log says so, and goes on by itself.
func TestNoRoom(t *testing.T) { synctest.Test(t, testNoRoom) }

func testNoRoom(t *testing.T) {
	network := memnet.New()
	var full atomic.Bool
	w := embedded(t, commitlog.BrokerConfig{Memory: true, NetListen: network.Listen, Room: func() bool { return !full.Load() }})
	w.cfg.Dial = network.DialFrom("n")
	full.Store(true)
	if err := commitlog.Init(ctx(t), w.cfg); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("topics that the broker may forget: %v", err)
	}
	full.Store(false)
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	a.append(0, "0")
	if a.Down() {
		t.Error("down after an acknowledgement")
	}
	full.Store(true)
	ack := make(chan error, 1)
	if err := a.Append(0, []byte("1"), func(_ int64, err error) { ack <- err }); err != nil {
		t.Fatal(err)
	}
	eventually(t, "down", 7*time.Second, a.Down)
	if a.Unresponsive(0) || !a.Blocked(0) || a.Blocked(1) {
		t.Errorf("silent %v, blocked %v, another partition blocked %v", a.Unresponsive(0), a.Blocked(0), a.Blocked(1))
	}
	full.Store(false)
	if err := <-ack; err != nil {
		t.Error(err)
	}
	eventually(t, "up again", time.Second, func() bool { return !a.Down() })
}

func TestAwaitSpansOutlastsAnUnresponsiveLeader(t *testing.T) {
	bubble(t, func(t *testing.T, _ *world, a *node, network *memnet.Net) {
		a.append(0, "0")
		network.CutBoth("n", brokers)
		eventually(t, "silent", 2*time.Second, func() bool { return a.Unresponsive(0) })
		short, cancel := contextFor(t, time.Second)
		defer cancel()
		if _, err := a.AwaitSpans(short, 0); !errors.Is(err, commitlog.ErrUnresponsive) {
			t.Errorf("without time to wait: %v", err)
		}
		time.AfterFunc(5*time.Second, func() { network.HealBoth("n", brokers) })
		if spans, err := a.AwaitSpans(ctx(t), 0); err != nil || spans[0].End != 1 {
			t.Errorf("spans %v, error %v", spans, err)
		}
	})
}
