package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// logConfig tells how somebody with the log key reaches a generation of the log from a host.
func (w *world) logConfig(from string, generation int) commitlog.Config {
	top, err := setup.LoadTopology(w.lay.Topology())
	w.must(err)
	cfg, _, err := (&config.Config{Cluster: top.Cluster, Log: top.Log}).LogClient(nil)
	w.must(err)
	cfg.Key, err = identity.ReadKeyFile(w.lay.LogKey())
	w.must(err)
	cfg.Dial, cfg.Incarnation, cfg.Generation, cfg.Logger = w.net.DialFrom(from), dsv.NewIncarnation(), generation, w.log
	return cfg
}

// closeOnly appends the CONFIG that closes the log to some partitions.
func (w *world) closeOnly(ps ...dsv.Partition) {
	ctx := context.Background()
	key, err := setup.OperatorKey(w.lay.OperatorKey(1))
	w.must(err)
	open := w.nodes[0].replica().Partitions.Config()
	closed := open
	closed.Closed = true
	last, err := closed.Sign(key, open)
	w.must(err)
	l, err := commitlog.Open(ctx, w.logConfig("operator", 0))
	w.must(err)
	for _, p := range ps {
		for range 5 { // each node appends it
			w.must(recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: last}}, p))
		}
	}
	w.must(l.Close())
}

// A command that closes the log breaks off before the control topic. Status names the way on, and that way works.
func TestAHalfClosedLog(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		ctx := context.Background()
		w.put(0, simPath("K1"), "v")
		w.closeOnly(0, 1)
		time.Sleep(10 * time.Second)
		if alarms := fmt.Sprint(w.status(0).Alarms); !strings.Contains(alarms, "log rebuild --close") {
			w.t.Errorf("alarms: %s", alarms)
		}
		if len(w.status(0).Members[0].MustRun) == 0 {
			w.t.Error("n1 may stop, and might not come back")
		}
		w.stopNode(1)
		w.start(1)
		w.crash(2, false)
		w.start(2)
		time.Sleep(20 * time.Second)
		for i := range 3 {
			if c, s, ok := w.session(i); !ok {
				w.t.Errorf("n%d does not serve", i+1)
			} else if got, err := c.Secrets.Get(ctx, s, simPath("K1"), dsv.ReadOptions{}); string(got.Value.Reveal()) != "v" {
				w.t.Errorf("n%d: %v", i+1, err)
			}
		}
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.restartFor(30 * time.Second)
		if st := w.status(0); st.State != dsv.Healthy {
			w.t.Errorf("afterwards: %q", st.Why)
		}
	})
}

// block has a partition refuse the requests that when picks, or all if it is nil. Each node then has a record waiting there.
func (w *world) block(p dsv.Partition, when func(kmsg.Request) bool) (heal func()) {
	fault := w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "sim.log", Partitions: []int32{int32(p)}, Err: kerr.NotEnoughReplicas, Count: -1, When: when})
	for _, n := range w.nodes {
		go n.replica().Appender.Barrier(context.Background(), p)
	}
	return fault.Remove
}

// One partition takes no records, for good. The command must not close the others, and the way that it names must work.
func TestALogThatCannotBeClosed(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		w.put(0, simPath("K1"), "v")
		other := 1 - w.nodes[0].replica().Partitions.PartitionOf(simPath("K1").NS)
		defer w.block(other, nil)()
		time.Sleep(10 * time.Second)
		if err := w.rebuildLog(io.Discard, rebuild.Options{Close: true}); !strings.Contains(fmt.Sprint(err), "delete both topics") || w.nodes[0].replica().Health.Has(health.LogClosed) {
			w.t.Fatalf("some partitions are closed: %v. It says: %v", w.nodes[0].replica().Health.Has(health.LogClosed), err)
		}
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		time.Sleep(30 * time.Second)
		var said strings.Builder
		if err := w.rebuildLog(&said, rebuild.Options{}); err != nil || !strings.Contains(said.String(), "nothing is lost") {
			w.t.Fatal(&said)
		}
		w.restartFor(30 * time.Second)
		w.put(0, simPath("K1"), "w")
	})
}

// A partition takes no records for a while, and no node knows that yet. The command must leave the log, and the directory, as they were.
func TestARefusedCloseLeavesNothing(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		other := 1 - w.nodes[0].replica().Partitions.PartitionOf(simPath("K1").NS)
		fault := w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "sim.log", Partitions: []int32{int32(other)}, Err: kerr.NotEnoughReplicas, Count: -1})
		if err := w.rebuildLog(io.Discard, rebuild.Options{Close: true}); !strings.Contains(fmt.Sprint(err), "nothing was closed") {
			w.t.Errorf("it says: %v", err)
		}
		fault.Remove()
		time.Sleep(20 * time.Second)
		w.put(0, simPath("K1"), "v")
		tool, key := w.openTool(io.Discard)
		defer tool.Close()
		w.must(logadmin.Upgrade(context.Background(), tool, key, func(format.Level) error { return nil }))
	})
}

// A partition that is closed already need not take records.
func TestAClosedPartitionHoldsNothingUp(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		small := func(r kmsg.Request) bool { return len(r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records) < 400 } // a CONFIG gets in
		defer w.block(1, small)()
		time.Sleep(time.Second)
		w.closeOnly(1)
		time.Sleep(15 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
	})
}
