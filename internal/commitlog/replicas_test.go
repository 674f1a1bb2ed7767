package commitlog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
)

func TestAnOutageLeavesNoStaleReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, network := memBrokers(t, 3)
		w := &world{t: t, cfg: newConfig(b.Addrs()), broker: b}
		w.cfg.Dial = network.DialFrom("n")
		if err := commitlog.Init(t.Context(), w.cfg); err != nil {
			t.Fatal(err)
		}
		n := w.start()
		if err := n.Inspect(t.Context()); err != nil || len(n.Replicas()) != len(n.Partitions()) {
			t.Fatalf("%v, %v", n.Replicas(), err)
		}
		network.CutBoth("n", brokers)
		time.Sleep(10 * time.Second)
		if sets := n.Replicas(); len(sets) > 0 {
			t.Errorf("no broker answers, and the replicas are %v", sets)
		}
	})
}
