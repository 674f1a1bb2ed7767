package sim

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

// restartFor lets time pass, and starts nodes again that end for a new log, as dsvnode does.
func (w *world) restartFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		w.restartEnded()
	}
}

// k nodes come back from an earlier log, and tell of a token that was given up with it. Nobody may wait for that token.
func TestNobodyWaitsForASettingThatWasGivenUp(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(3 * time.Second)
		w.stopNode(3)
		w.stopNode(4)
		s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		time.Sleep(3 * time.Second)
		for i := range 3 {
			w.stopNode(i)
		}
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		w.start(3)
		w.start(4)
		w.restartFor(30 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Newest: true}))
		w.restartFor(20 * time.Second)
		for i := range 3 {
			w.net.CutBoth(host(i), brokerHost) // they reach the others before they reach Kafka
			w.start(i)
		}
		w.restartFor(15 * time.Second)
		w.healLog()
		w.restartFor(2 * time.Minute)
		for _, n := range w.nodes {
			if err := n.replica().Health.CanAuthenticate(); err != nil {
				w.t.Errorf("%s: %v", n.id, err)
			}
		}
		w.put(0, simPath("K2"), "v")
	})
}

// Kafka answers, but takes no records. No node lacks anything.
func TestIndexReadsGoOnWhileKafkaIsFull(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		ctx, p := context.Background(), simPath("K1")
		w.put(0, p, "v")
		w.full.Store(true)
		defer w.full.Store(false)
		c, s, _ := w.session(0)
		if _, err := c.Secrets.Write(ctx, s, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("x"))}, gateway.Meta{}); err == nil {
			w.t.Fatal("Kafka takes records")
		}
		time.Sleep(time.Minute)
		c, s, _ = w.session(0)
		if out, err := c.Secrets.Namespaces(ctx, s, dsv.ListOptions{Limit: 10}); err != nil || len(out.Namespaces) != 1 {
			w.t.Errorf("%v, %v", out.Namespaces, err)
		}
	})
}
