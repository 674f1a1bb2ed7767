package sim

import (
	"context"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/setup"
)

// The brokers copy two COMMITs into another log, the later one first. Three machines read that while their disks are
// not mounted. When the disks are back, the brokers show it to all nodes, as a log that is trimmed past what they have.
func TestACheckpointOfAReorderedLog(t *testing.T) {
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
				first.Key = p.Key
				_, err := c.Write(ctx, s, p.NS, first, coordinator.Meta{})
				w.must(err)
				time.Sleep(time.Second)
				w.put(4, p, "precious")
				time.Sleep(time.Second)
				cl, err := kgo.NewClient(kgo.SeedBrokers(w.broker.Addrs()...), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()),
					kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
						return w.net.DialFrom("admin")(ctx, network, deposedHost+":9092")
					}))
				w.must(err)
				w.must(cl.ProduceSync(ctx, commits[1], new(*commits[0])).FirstErr())

				for i, s := range w.nodes[:3] {
					w.stopNode(i)
					w.must(os.Rename(s.data, s.data+".unmounted"))
					w.deposed.Store(new(w.nodes[:i+1]))
					w.start(i)
					time.Sleep(3 * time.Second)
				}
				for range 150 { // void copies, enough for a checkpoint
					w.must(cl.ProduceSync(ctx, new(*commits[0])).FirstErr())
				}
				cl.Close()
				time.Sleep(time.Minute)
				// Behind the destroy no shard is missing, so only then may the new disks confirm a state.
				if trimmed := w.nodes[0].replica().Stats().Partitions[0].Begin > 0; trimmed != (name == "destroy") {
					w.t.Errorf("the other log is trimmed: %v", trimmed)
				}
				w.deposed.Store(nil)
				for i, s := range w.nodes[:3] {
					w.stopNode(i)
					w.putBack(s, s.data+".unmounted")
					w.start(i)
				}
				w.restartFor(20 * time.Second)

				w.deposed.Store(&w.nodes)
				for _, s := range w.nodes {
					w.net.Reset(s.logHost, brokerHost)
				}
				w.restartFor(30 * time.Second)
				end()
				w.restartFor(20 * time.Second)
				w.must(w.rebuildLog(io.Discard, setup.Rebuilding{Close: true, Newest: true}))
				w.restartFor(20 * time.Second)
				c, s, _ = w.session(4)
				if got, err := c.Get(ctx, s, p, dsv.ReadOptions{}); string(got.Value.Reveal()) != "precious" {
					w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
				}
			})
		})
	}
}
