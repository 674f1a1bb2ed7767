package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

// withholder is a broker without any key of DSV. It goes by the sizes of records.
type withholder struct {
	kept atomic.Pointer[[]byte] // the first COMMIT
	left atomic.Bool
}

// write makes one change through node i.
func (w *world) write(i int, ns dsv.Namespace, op dsv.Op) error {
	c, s, _ := w.session(i)
	_, err := c.Secrets.Write(context.Background(), s, ns, op, gateway.Meta{})
	return err
}

// firstRecord is the value of the first record of a Produce.
func firstRecord(r kmsg.Request) []byte {
	var batch kmsg.RecordBatch
	var rec kmsg.Record
	_ = batch.ReadFrom(r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records)
	_ = rec.ReadFrom(batch.Records)
	return bytes.Clone(rec.Value)
}

// bring appends the COMMIT that was kept.
func (k *withholder) bring(w *world) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.broker.Addrs()...), kgo.Dialer(w.net.DialFrom("admin")), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.must(err)
	defer cl.Close()
	w.must(cl.ProduceSync(context.Background(), &kgo.Record{Topic: "sim.log", Value: *k.kept.Load()}).FirstErr())
	time.Sleep(time.Second)
}

// keepBack has the broker acknowledge and drop the next COMMIT, and all barriers: so the log's clock stands.
func (w *world) keepBack() *withholder {
	k := new(withholder)
	w.broker.Fake().ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.broker.Fake().KeepControl()
		topic := r.(*kmsg.ProduceRequest).Topics[0]
		value := firstRecord(r)
		switch n := len(value); {
		case k.left.Load():
			return nil, nil, false
		case n > 300 && k.kept.Load() == nil:
			k.kept.Store(&value)
		case n > 64: // no barrier, with or without a nonce
			return nil, nil, false
		}
		resp := r.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{kmsg.NewProduceResponseTopicPartition()}}}
		return resp, nil, true
	})
	return k
}

// The brokers keep a destroy back for five minutes, to append it behind the next write. That write must be refused
// until the destroy has taken effect, has expired, or has ended with its log.
func TestACommitThatIsKeptBackDestroysNothingLater(t *testing.T) {
	long.Only(t)
	for _, end := range []string{"appended", "expired", "rebuilt"} {
		t.Run(end, func(t *testing.T) {
			withPartitions(t, 1, func(w *world) {
				ctx, path := context.Background(), simPath("DB")
				warns := func() bool {
					return slices.ContainsFunc(w.status(2).Warnings, func(s string) bool { return strings.Contains(s, "waited over a minute") })
				}
				w.put(0, path, "first")
				w.put(1, simPath("OTHER"), "x")
				time.Sleep(time.Second)
				k := w.keepBack()
				if err := w.write(0, path.NS, dsv.Op{Kind: dsv.OpDestroy, Key: path.Key, All: true}); err == nil {
					w.t.Fatal("the destroy was not kept back")
				}
				time.Sleep(5 * time.Minute)
				err := w.write(1, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("too early"))})
				if !strings.Contains(fmt.Sprint(err), "earlier write") || !warns() {
					w.t.Fatalf("the next write: %v; warnings: %q", err, w.status(2).Warnings)
				}
				w.put(1, simPath("OTHER"), "y")

				k.left.Store(true)
				switch end {
				case "appended":
					k.bring(w)
				case "expired": // after about 14 s: nodes append their barriers at random
					w.eventually(time.Minute, func() error {
						for _, s := range w.nodes {
							if tx, ok := s.replica().Shards.Overdue(); ok {
								return fmt.Errorf("%s still holds %s", s.id, tx)
							}
						}
						return nil
					})
				case "rebuilt":
					w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
					w.restartFor(20 * time.Second)
				}
				w.put(1, path, "later")
				k.bring(w)
				c, s, _ := w.session(2)
				got, err := c.Secrets.Get(ctx, s, path, dsv.ReadOptions{})
				if string(got.Value.Reveal()) != "later" || warns() {
					w.t.Errorf("reads %q, %v; warnings: %q", got.Value.Reveal(), err, w.status(2).Warnings)
				}
			})
		})
	}
}

// The brokers show a destroy only to the node that answers it, and append it for the others seconds later. No value
// that was acknowledged in between may go with it.
func TestAnAnsweredDestroyTakesNoLaterValue(t *testing.T) {
	long.Only(t)
	for _, answer := range []string{"done", "not found"} {
		t.Run(answer, func(t *testing.T) {
			withPartitions(t, 1, func(w *world) {
				ctx, path := context.Background(), simPath("DB")
				if w.put(0, simPath("OTHER"), "x"); answer == "done" {
					w.put(0, path, "first")
				}
				time.Sleep(time.Second)
				broker, before := filepath.Join(w.dir, "broker0"), filepath.Join(w.dir, "before")
				w.must(os.CopyFS(before, os.DirFS(broker)))
				k := new(withholder)
				w.broker.Fake().ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
					if v := firstRecord(r); len(v) > 300 {
						k.kept.Store(&v)
					}
					return nil, nil, false
				})
				for i := 1; i < 5; i++ {
					w.net.CutBoth(host(i), brokerHost)
				}
				if err := w.write(0, path.NS, dsv.Op{Kind: dsv.OpDestroy, Key: path.Key, All: true}); (err == nil) != (answer == "done") || k.kept.Load() == nil {
					w.t.Fatalf("the destroy: %v", err)
				}
				w.cutLog()
				w.must(errors.Join(w.broker.Close(), os.RemoveAll(broker), os.Rename(before, broker)))
				w.startBroker()
				for i := 1; i < 5; i++ {
					w.net.Reset(host(i), brokerHost)
					w.net.HealBoth(host(i), brokerHost)
				}
				time.Sleep(2 * time.Second)
				w.put(1, path, "later")
				k.bring(w)
				c, s, _ := w.session(2)
				if got, err := c.Secrets.Get(ctx, s, path, dsv.ReadOptions{}); string(got.Value.Reveal()) != "later" {
					w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
				}
			})
		})
	}
}

// The log is lost during a write, and rebuilt from a node that is five minutes behind. By the clock of the new log,
// that write would stay undecided for as long.
func TestANewLogLeavesNoSecretFrozen(t *testing.T) {
	long.Only(t)
	withQuorum(t, dsv.Quorum{N: 4, K: 2, W: 3}, 1, func(w *world) {
		path := simPath("DB")
		write := func() error {
			c, s, _ := w.session(0)
			_, err := c.Secrets.Write(context.Background(), s, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("new"))}, gateway.Meta{})
			return err
		}
		w.put(0, path, "v")
		time.Sleep(5 * time.Second)
		w.stopNode(3)
		for i := range 60 {
			w.put(0, simPath("OTHER"), fmt.Sprint(i))
			time.Sleep(5 * time.Second)
		}
		w.cutLog()
		_ = write()
		for i := range 3 {
			w.stopNode(i)
		}
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		w.healLog()
		w.start(3)
		w.restartFor(30 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Newest: true}))
		for i := range 3 {
			w.start(i)
		}
		w.restartFor(90 * time.Second)
		w.must(write())
	})
}

// A holder and two spare members are off. A write whose COMMIT is lost must expire all the same.
func TestSpareMembersThatAreOffFreezeNoSecret(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		for i := 5; i < 7; i++ {
			w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: w.newSlot(i).described()}))
		}
		p := simPath("DB")
		w.put(0, p, "v")
		w.stopNode(3)
		time.Sleep(5 * time.Second)
		k := w.keepBack()
		c, s, _ := w.session(0)
		if _, err := c.Secrets.Write(context.Background(), s, p.NS, dsv.Op{Kind: dsv.OpDestroy, Key: p.Key, All: true}, gateway.Meta{}); err == nil {
			w.t.Fatal("the destroy was not kept back")
		}
		k.left.Store(true)
		time.Sleep(2 * time.Minute)
		w.put(0, p, "later")
	})
}

// A node has a version that only its fork has, and destroys it. In the true log that number would go to the next write.
func TestADestroyOfAVersionOfAFork(t *testing.T) {
	withTLS(t, func(w *world) {
		p := simPath("DB")
		w.put(0, p, "first")
		time.Sleep(time.Second)
		defer w.fork(w.nodes[:1], true)()
		w.put(0, p, "only there")
		for _, op := range []dsv.Op{{Kind: dsv.OpDestroy, Key: p.Key, All: true}, {Kind: dsv.OpDestroy, Key: p.Key, Versions: []uint64{2}}} {
			c, s, _ := w.session(0)
			if _, err := c.Secrets.Write(context.Background(), s, p.NS, op, gateway.Meta{}); !strings.Contains(fmt.Sprint(err), "has not yet read about a version") {
				w.t.Errorf("the holders sign it: %v", err)
			}
		}
	})
}

// Two of four nodes are away, so nobody can confirm that a failed write has expired. That is no fault of the brokers.
func TestStatusDoesNotBlameTheBrokersForNodes(t *testing.T) {
	long.Only(t)
	withQuorum(t, dsv.Quorum{N: 4, K: 2, W: 3}, 1, func(w *world) {
		p := simPath("DB")
		w.put(0, p, "v")
		for i := range 4 {
			w.net.CutBoth(host(i/2), host(2+i%2))
		}
		_ = w.write(0, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("refused"))})
		time.Sleep(90 * time.Second)
		overdue := w.nodes[0].replica().Health.Has(health.WriteUndecided)
		if said := fmt.Sprint(w.status(0).Warnings); !overdue || strings.Contains(said, "withholding its record") {
			w.t.Errorf("overdue: %v; warnings: %s", overdue, said)
		}
	})
}
