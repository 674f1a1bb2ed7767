package sim

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The brokers copy two COMMITs into another log, the later one first. Three machines read that while their disks are
// not mounted. When the disks are back, the brokers show it to all nodes, as a log that is trimmed past what they have.
func TestACheckpointOfAReorderedLog(t *testing.T) {
	long.Only(t)
	for name, first := range map[string]dsv.Op{"put": {Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("leaked"))}, "destroy": {Kind: dsv.OpDestroy, All: true}} {
		t.Run(name, func(t *testing.T) {
			withTLS(t, func(w *world) {
				ctx, p := context.Background(), simPath("DB")
				w.put(4, p, "first")
				time.Sleep(time.Second)
				end := w.fork(nil, true)
				var commits []*kgo.Record
				w.broker.Fake().ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
					if v := firstRecord(r); len(v) > 300 && len(commits) < 2 {
						commits = append(commits, &kgo.Record{Topic: "sim.log", Value: v})
					}
					return nil, nil, false
				})
				c, s, _ := w.session(4)
				// A single put has a check, and would be rejected in the other order. A batch takes effect in both.
				for _, op := range []dsv.Op{first, {Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("precious"))}} {
					op.Key = p.Key
					_, err := c.Secrets.Batch(ctx, s, p.NS, []dsv.Op{op}, gateway.Meta{})
					w.must(err)
					time.Sleep(time.Second)
				}
				cl := w.forkProducer()
				w.must(cl.ProduceSync(ctx, commits[1], new(*commits[0])).FirstErr())

				for i, s := range w.nodes[:3] {
					w.stopNode(i)
					w.must(os.Rename(s.data, s.data+".unmounted"))
					w.atStaleLeader.Store(new(w.nodes[:i+1]))
					w.start(i)
					time.Sleep(3 * time.Second)
				}
				for range 150 { // void copies, enough for a checkpoint
					w.must(cl.ProduceSync(ctx, new(*commits[0])).FirstErr())
				}
				cl.Close()
				time.Sleep(time.Minute)
				if w.nodes[0].replica().Inspector.Stats().Partitions[0].Begin > 0 {
					w.t.Error("disks that lack their shards have confirmed a state")
				}
				w.atStaleLeader.Store(nil)
				for i, s := range w.nodes[:3] {
					w.stopNode(i)
					w.putBack(s, s.data+".unmounted")
					w.start(i)
				}
				w.restartFor(20 * time.Second)

				w.atStaleLeader.Store(&w.nodes)
				for _, s := range w.nodes {
					w.net.Reset(s.logHost, brokerHost)
				}
				w.restartFor(30 * time.Second)
				end()
				w.restartFor(20 * time.Second)
				w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true, Newest: true}))
				w.restartFor(20 * time.Second)
				c, s, _ = w.session(4)
				if got, err := c.Secrets.Get(ctx, s, p, dsv.ReadOptions{}); string(got.Value.Reveal()) != "precious" {
					w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
				}
			})
		})
	}
}

// A write is refused, and then the secret is made. The brokers keep a copy of the log in which the refused write stands last,
// and show that to nodes that begin with an empty disk. The operator rebuilds the log, and does what the command says.
func TestARefusedWriteThatIsMovedBehindTheNext(t *testing.T) {
	long.Only(t)
	for name, c := range map[string]struct {
		refused dsv.Op
		spares  int // k of them read the copy to its end; without them one new disk does, and the topics are deleted
	}{"delete, spare members": {dsv.Op{Kind: dsv.OpDelete}, 2}, "destroy, a trusted disk": {dsv.Op{Kind: dsv.OpDestroy, All: true}, 0}} {
		t.Run(name, func(t *testing.T) {
			withQuorum(t, dsv.Quorum{N: 4, K: 2, W: 3}, 1, func(w *world) {
				ctx, p := context.Background(), simPath("DB")
				w.put(0, simPath("OTHER"), "x")
				time.Sleep(time.Second)
				end := w.fork(nil, true)
				stop := w.mirrorWithFirstCommitLast()
				leave := sync.OnceFunc(func() { stop(); end() })
				defer leave()
				time.Sleep(2 * time.Second)
				co, s, _ := w.session(0)
				c.refused.Key = p.Key
				if _, err := co.Secrets.Write(ctx, s, p.NS, c.refused, gateway.Meta{}); dsv.KindOf(err) != dsv.KindNotFound {
					w.t.Fatal(err)
				}
				w.put(0, p, "precious")
				time.Sleep(time.Minute)
				if c.spares == 0 {
					w.atStaleLeader.Store(new(w.nodes[3:]))
					w.crash(3, true)
					w.start(3)
				}
				var spares []*slot
				for i := range c.spares {
					spares = append(spares, w.newSlot(4+i))
					w.must(w.changeMembers(ctx, io.Discard, membership.Change{New: spares[i].described()}))
				}
				for _, s := range spares {
					w.atStaleLeader.Store(&spares)
					w.nodes = append(w.nodes, s)
					w.boot(s, false)
				}
				w.restartFor(30 * time.Second)
				how := rebuild.Options{Close: true}
				if c.spares == 0 {
					leave()
					w.must(w.broker.Fake().DeleteTopic("sim.log"))
					w.must(w.broker.Fake().DeleteTopic("sim.control"))
					w.restartFor(time.Minute)
					how = rebuild.Options{Trust: []string{"n1", "n2", "n3", "n4"}, Newest: true}
				}
				said := &trigger{on: "new topics are complete", f: leave}
				err := w.rebuildLog(said, how)
				if c.spares > 0 && strings.Contains(fmt.Sprint(err), "--newest") {
					err = w.rebuildLog(said, rebuild.Options{Newest: true})
				}
				w.must(err)
				w.restartFor(30 * time.Second)
				co, s, _ = w.session(0)
				if got, err := co.Secrets.Get(ctx, s, p, dsv.ReadOptions{}); string(got.Value.Reveal()) != "precious" {
					w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
				}
			})
		})
	}
}

// The same with a refused delete, which two holders and a spare member read. They are k, but must neither outvote the
// other holders nor decide the new log.
func TestASpareMemberGivesNoMajority(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		ctx, p, spare := context.Background(), simPath("DB"), w.newSlot(5)
		w.must(w.changeMembers(ctx, io.Discard, membership.Change{New: spare.described()}))
		w.nodes = append(w.nodes, spare)
		w.start(5)
		w.ready(5)
		w.put(0, simPath("OTHER"), "x")
		time.Sleep(5 * time.Second)
		end := w.fork(w.nodes[3:], true)
		stop := w.mirrorWithFirstCommitLast()
		leave := sync.OnceFunc(end)
		defer leave()
		time.Sleep(2 * time.Second)
		c, s, _ := w.session(0)
		if _, err := c.Secrets.Write(ctx, s, p.NS, dsv.Op{Kind: dsv.OpDelete, Key: p.Key}, gateway.Meta{}); dsv.KindOf(err) != dsv.KindNotFound {
			w.t.Fatal(err)
		}
		w.put(0, p, "precious")
		time.Sleep(20 * time.Millisecond)
		stop()
		for range 80 { // only who is ahead can compare
			_, _ = w.nodes[0].replica().Appender.Barrier(ctx, 0)
		}
		if w.restartFor(15 * time.Second); w.nodes[0].replica().Partitions.StopOf(0).Reason == state.Outvoted {
			w.t.Error("n1 is outvoted")
		}
		w.must(w.rebuildLog(&trigger{on: "new topics are complete", f: leave}, rebuild.Options{Close: true, Newest: true}))
		w.restartFor(30 * time.Second)
		c, s, _ = w.session(0)
		if got, err := c.Secrets.Get(ctx, s, p, dsv.ReadOptions{}); string(got.Value.Reveal()) != "precious" {
			w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
		}
	})
}

// mirrorWithFirstCommitLast copies new records to the broker of fork, but puts the first COMMIT behind the second. Void
// copies of it put that log ahead of the true one.
func (w *world) mirrorWithFirstCommitLast() (stop func()) {
	from, err := kgo.NewClient(kgo.SeedBrokers(w.broker.Addrs()...), kgo.Dialer(w.net.DialFrom("admin")), kgo.ConsumeTopics("sim.log", "sim.control"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	w.must(err)
	to := w.forkProducer()
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for commits := [][]byte{}; ctx.Err() == nil; {
			from.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				out := []*kgo.Record{{Topic: r.Topic, Value: r.Value}}
				if r.Topic == "sim.log" && len(r.Value) > 300 && len(commits) < 2 {
					if commits = append(commits, r.Value); len(commits) == 1 {
						return
					}
					for range 70 {
						out = append(out, &kgo.Record{Topic: r.Topic, Value: commits[0]})
					}
				}
				_ = to.ProduceSync(ctx, out...)
			})
		}
	}()
	return func() { cancel(); from.Close(); to.Close() }
}

// forkProducer writes to the broker of fork.
func (w *world) forkProducer() *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.broker.Addrs()...), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
			return w.net.DialFrom("admin")(ctx, network, staleLeaderHost+":9092")
		}))
	w.must(err)
	return cl
}
