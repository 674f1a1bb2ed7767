package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Kafka comes back from a copy. n5 has seen nothing newer, and the others cannot tell it of the loss for a while.
// It must give no old value, and take no write.
func TestBehindALoss(t *testing.T) {
	long.Only(t)
	others := func(f func(int)) {
		for i := range 4 {
			f(i)
		}
	}
	for name, c := range map[string]struct {
		olderEpoch bool                      // so the copy looks like a stale leader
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
					w.put(0, simPath("K1"), "new") // a few barriers of n5 would pass that offset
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
					if why := w.nodes[4].replica().Partitions.StopOf(0).Detail; why == "" {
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
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		issue := func() string {
			s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
			w.must(err)
			w.administer(s)
			return s.GetId()
		}
		compromised := issue()
		w.loseRecords(false, func() { w.stopNode(4); issue(); issue() })
		w.net.HealBoth(host(4), brokerHost)
		for try := range 2 { // the second finds the first one's record
			w.start(4)
			w.ready(4)
			out, err := w.nodes[4].get().Gateway().Access.PutSetting(context.Background(), w.signed(auth.Revocation(compromised)))
			if w.stopNode(4); err == nil && len(out.Missing) == 0 {
				t.Error("it says that all nodes have the revocation, at try", try+1)
			}
		}
		w.healLog()
	})
}

// n5 has staged the lost write, and so appends barriers by itself. They must not hide the loss from a later read.
func TestOwnBarriersBehindALoss(t *testing.T) {
	long.Only(t)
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
	putBack := w.copyBroker()
	if w.net.CutBoth(host(4), brokerHost); olderEpoch {
		endOldEpochs(w.broker.Fake())
		w.broker.Fake().ShufflePartitionLeaders()
	}
	time.Sleep(3 * time.Second)
	lost()
	time.Sleep(time.Second)
	w.cutLog()
	putBack()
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
	if f, err := c.Secrets.Get(ctx, s, simPath("K1"), dsv.ReadOptions{}); err == nil && string(f.Value.Reveal()) == "old" {
		w.t.Fatal("it reads the old value")
	}
	if p := simPath("K2"); write && w.write(i, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("w"))}) == nil {
		w.t.Fatal("it takes a write")
	}
}

// n5 hears that k holders are ahead of it, and they cannot reach Kafka yet. It must give no old value.
func TestALossIsFoundWithoutARequest(t *testing.T) {
	long.Only(t)
	for name, then := range map[string]func(*world){
		"two of them stop": func(w *world) { w.stopNode(0); w.stopNode(1) },
		"it restarts": func(w *world) { // each start forgets the stop, and its barrier fills a lost offset
			for range 3 {
				w.mustRefuse(4, false)
				w.stopNode(4)
				w.startBehind()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPartitions(t, 1, func(w *world) {
				w.loseRecords(false, func() {
					w.stopNode(4)
					w.put(0, simPath("K1"), "new")
					for i := range 20 {
						w.put(0, simPath("K3"), fmt.Sprint(i))
					}
				})
				w.startBehind()
				then(w)
				time.Sleep(3 * time.Second)
				w.mustRefuse(4, false)
				w.healLog()
			})
		})
	}
}

// startBehind starts n5 as the only node that reaches Kafka, and gives it time to hear of the others.
func (w *world) startBehind() {
	w.net.HealBoth(host(4), brokerHost)
	w.start(4)
	w.ready(4)
	time.Sleep(5 * time.Second)
}

// The first barrier of n5 finds the loss. The one that waits behind it would fill the last lost offset, and the others would not notice.
func TestAStoppedPartitionSendsNoBarrier(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		w.loseRecords(false, func() { w.stopNode(4); w.put(0, simPath("K1"), "new") })
		w.net.HealBoth(host(4), brokerHost)
		w.start(4)
		w.ready(4)
		for range 30 {
			time.Sleep(10 * time.Millisecond)
			go w.nodes[4].replica().Appender.Barrier(context.Background(), 0)
		}
		time.Sleep(5 * time.Second)
		w.healLog()
		if time.Sleep(30 * time.Second); w.nodes[0].replica().Partitions.StopOf(0).Reason != state.RecordsLost {
			t.Error("n1 goes on with a log that lacks its COMMIT")
		}
	})
}

// Kafka acknowledges a barrier, and loses it before anybody has read it. Later barriers must not wait for it for ever.
func TestALostBarrierBlocksNoWrite(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		w.put(0, simPath("K1"), "old")
		putBack := w.copyBroker()
		kafka := w.broker.Fake()
		kafka.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			kafka.KeepControl()
			return nil, errors.New("no fetch"), true
		})
		time.Sleep(time.Second)
		p := simPath("K2")
		op := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("w"))}
		if w.write(4, p.NS, op) == nil {
			t.Fatal("n5 has read its barrier")
		}
		putBack()
		time.Sleep(time.Minute)
		w.must(w.write(4, p.NS, op))
	})
}

// copyBroker copies the broker's disk. putBack starts the broker again on that copy.
func (w *world) copyBroker() (putBack func()) {
	time.Sleep(2 * time.Second)
	synctest.Wait()
	w.must(os.CopyFS(w.dir+"/copy", os.DirFS(w.dir+"/broker0")))
	return func() {
		w.must(errors.Join(w.broker.Close(), os.RemoveAll(w.dir+"/broker0"), os.Rename(w.dir+"/copy", w.dir+"/broker0")))
		w.startBroker()
	}
}
