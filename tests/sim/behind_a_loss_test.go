package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/tests/faults"
)

// Kafka comes back from a copy. n5 has seen nothing newer, and the others cannot tell it of the loss for a while.
// It must give no old value, and take no write.
func TestBehindALoss(t *testing.T) {
	others := func(f func(int)) {
		for i := range 4 {
			f(i)
		}
	}
	for name, c := range map[string]struct {
		olderEpoch bool                      // so the copy looks like a deposed leader
		fault      func(*world) (end func()) // begins before the nodes reach the copy
	}{
		"an older leader epoch": {true, func(*world) func() { return func() {} }},
		"the others start before Kafka": {true, func(w *world) func() {
			others(w.stopNode)
			others(w.start)
			time.Sleep(25 * time.Second)
			return func() {}
		}},
		"the others reach Kafka later": {false, func(w *world) func() {
			others(func(i int) { w.net.Delay(brokerHost, host(i), func() time.Duration { return 15 * time.Second }) })
			return func() { others(func(i int) { w.net.DelayBoth(host(i), brokerHost, time.Millisecond) }) }
		}},
		"no settings of topics": {false, func(w *world) func() { return faults.FailDescribeConfigs(w.broker) }},
		"a hidden topic":        {false, func(w *world) func() { return faults.HideTopic(w.broker, "sim.control") }},
	} {
		t.Run(name, func(t *testing.T) {
			withPartitions(t, 1, func(w *world) {
				w.loseRecords(c.olderEpoch, func() {
					w.put(0, simPath("K1"), "new") // a few barriers of n5 would pass that place
					for i := range 50 {
						w.put(0, simPath("K3"), fmt.Sprint(i))
					}
				})
				end := c.fault(w)
				w.healLog()
				for i := range 30 {
					if time.Sleep(time.Second); i == 15 {
						end()
					}
					w.mustRefuse(4, i%4 == 3)
				}
				w.eventually(time.Minute, func() error {
					if why := w.nodes[4].replica().Diverged(0); why == "" {
						return errors.New("n5 is not told of the loss")
					}
					return nil
				})
			})
		})
	}
}

// n5 starts behind lost settings. It must not say that a token is revoked which the others still take.
func TestARevocationBehindALoss(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		issue := func() string {
			s, err := auth.Issue(auth.NewToken(), auth.Request{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
			w.must(err)
			w.administer(s)
			return s.GetId()
		}
		stolen := issue()
		w.loseRecords(false, func() { w.stopNode(4); issue(); issue() })
		w.net.HealBoth(host(4), brokerHost)
		for try := range 2 { // the second finds the first one's record
			w.start(4)
			w.ready(4)
			out, err := w.nodes[4].get().Coordinator().PutSetting(context.Background(), w.signed(auth.Revocation(stolen)))
			if w.stopNode(4); err == nil && len(out.Missing) == 0 {
				t.Error("it says that all nodes have the revocation, at try", try+1)
			}
		}
		w.healLog()
	})
}

// n5 has staged the lost write, and so appends TICKs by itself. They must not hide the loss from a later read.
func TestOwnTicksBehindALoss(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		w.loseRecords(false, func() {
			for _, key := range []string{"K1", "K3", "K4", "K5"} {
				w.put(0, simPath(key), "new")
			}
		})
		w.net.HealBoth(host(4), brokerHost)
		time.Sleep(30 * time.Second)
		for range 20 {
			w.mustRefuse(4, false)
			time.Sleep(200 * time.Millisecond)
		}
		w.healLog()
	})
}

// loseRecords has all but n5 apply some records, and then starts the broker on a copy from before. No node reaches it yet.
func (w *world) loseRecords(olderEpoch bool, lost func()) {
	w.put(4, simPath("K1"), "old")
	time.Sleep(2 * time.Second)
	synctest.Wait()
	w.must(os.CopyFS(w.dir+"/copy", os.DirFS(w.dir+"/broker0")))
	if w.net.CutBoth(host(4), brokerHost); olderEpoch {
		endOldEpochs(w.broker.Fake())
		w.broker.Fake().ShufflePartitionLeaders()
	}
	time.Sleep(3 * time.Second)
	lost()
	time.Sleep(time.Second)
	w.cutLog()
	w.must(errors.Join(w.broker.Close(), os.RemoveAll(w.dir+"/broker0"), os.Rename(w.dir+"/copy", w.dir+"/broker0")))
	w.startBroker()
	for i := range w.nodes { // else the client of a hidden topic spins, and simulated time stands still
		w.net.DelayBoth(host(i), brokerHost, 20*time.Millisecond)
	}
}

// mustRefuse fails if node i gives the old value of K1, or acknowledges a write.
func (w *world) mustRefuse(i int, write bool) {
	c, s, ok := w.session(i)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 450*time.Millisecond)
	defer cancel()
	if f, err := c.Get(ctx, s, simPath("K1"), dsv.ReadOptions{}); err == nil && string(f.Value.Reveal()) == "old" {
		w.t.Fatal("it reads the old value")
	}
	if p := simPath("K2"); write && w.write(i, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("w"))}) == nil {
		w.t.Fatal("it takes a write")
	}
}
