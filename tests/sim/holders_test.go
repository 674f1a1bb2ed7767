package sim

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Two disks were replaced long ago. The new log begins with the snapshot of n1, which stops. The other four take that
// snapshot, and must not count the old disks as stores that may still run: they would wait for n1.
func TestOldDisksDoNotStopANewLog(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v1")
		for i := 1; i <= 2; i++ {
			w.crash(i, true)
			w.start(i)
			time.Sleep(30 * time.Second)
		}
		for i := 1; i < 5; i++ {
			w.net.CutBoth(host(i), brokerHost)
		}
		w.put(0, simPath("K1"), "v2")
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		w.healLog()
		time.Sleep(20 * time.Second)
		stop := &trigger{on: "the new topics are complete", f: func() {
			w.stopNode(0)
			for i := 1; i < 5; i++ {
				w.net.DelayBoth(host(i), brokerHost, 100*time.Millisecond)
			}
		}}
		if err := w.rebuildLog(stop, rebuild.Options{}); stop.f != nil || !strings.Contains(fmt.Sprint(err), "n1 does not follow") {
			w.t.Fatalf("this shows nothing: %v", err)
		}
		w.restartFor(time.Minute)
		w.must(w.write(1, simPath("K2").NS, dsv.Op{Kind: dsv.OpPut, Key: simPath("K2").Key, Value: dsv.SecretOf([]byte("v"))}))
	})
}

// A spare becomes a holder and does not read that. It has no shard, and thinks that it lacks none.
func TestASpareThatLagsIsNotInSync(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		n6 := w.newSlot(5)
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: n6.described()}))
		w.nodes = append(w.nodes, n6)
		w.start(5)
		time.Sleep(20 * time.Second)
		w.crash(1, true)
		time.Sleep(20 * time.Second)
		sources := []string{brokerHost, host(2), host(3)} // The other two holders are too few for a pull.
		done, cut := make(chan error, 1), &trigger{on: "margin now", f: func() {
			for _, source := range sources {
				w.net.CutBoth(host(5), source)
			}
		}}
		go func() { done <- w.changeMembers(context.Background(), cut, membership.Change{Old: "n2", Gone: true}) }()
		for range 60 {
			time.Sleep(200 * time.Millisecond)
			if st := w.status(0); st.Margin > 1 || len(st.Members[0].MustRun) == 0 {
				w.t.Errorf("the margin is %d, and n1 must run because of %q; n6 has %d shards", st.Margin, st.Members[0].MustRun, n6.replica().Inspector.Stats().Shards)
			}
		}
		for _, source := range sources {
			w.net.HealBoth(host(5), source)
		}
		if w.must(<-done); cut.f != nil {
			w.t.Error("this shows nothing: n6 was not cut off")
		}
	})
}

func TestARepeatedRemovalWaitsForTheSuccessors(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		n6 := w.newSlot(5)
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: n6.described()}))
		w.nodes = append(w.nodes, n6)
		w.crash(1, true)
		time.Sleep(20 * time.Second)
		remove := func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			return w.changeMembers(ctx, io.Discard, membership.Change{Old: "n2", Gone: true})
		}
		for run := range 2 {
			if err := remove(); err == nil || !strings.Contains(err.Error(), "too few nodes have all their shards") {
				w.t.Errorf("run %d, while the successor is off: %v", run+1, err)
			}
		}
		w.start(5)
		w.must(remove())
	})
}

// Maybe only one node has the right to trim. If the others began the next checkpoint before it has, it would keep the
// records of both.
func TestNoCheckpointBeforeTheTrim(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		rep := w.nodes[0].replica()
		checkpoints := func() int { // in a minute under load
			seen := map[int64]bool{}
			for range 600 {
				time.Sleep(100 * time.Millisecond)
				_, _ = rep.Appender.Barrier(context.Background(), 0)
				row, err := replica.Read(rep.Database, func(tx store.Txn) (*metapb.CheckpointRow, error) { return meta.ReadCheckpoint(tx, 0) })
				if w.must(err); row.GetComplete() > 0 {
					seen[row.GetComplete()] = true
				}
			}
			return len(seen)
		}
		for i := range w.nodes { // so that one is the first
			w.net.DelayBoth(host(i), brokerHost, time.Duration(1+20*i)*time.Millisecond)
		}
		fault := w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DeleteRecords}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		if n := checkpoints(); n != 1 {
			w.t.Errorf("%d checkpoints while nobody trims", n)
		}
		warns := func(s *slot) bool { return s.replica().Health.Has(health.TrimRefused) }
		if !slices.ContainsFunc(w.nodes, warns) {
			w.t.Error("no node warns")
		}
		fault.Remove()
		if time.Sleep(10 * time.Second); slices.ContainsFunc(w.nodes, warns) {
			w.t.Error("a node warns, though another one has trimmed")
		}
		if n := checkpoints(); n < 3 {
			w.t.Errorf("%d checkpoints once nodes may trim", n)
		}
	})
}

// Three nodes miss a change of tokens, and too few tell them. They give no shards to a node that has read it.
func TestStatusCountsNoHolderWithOldTokens(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		w.put(0, simPath("K1"), "v")
		for i := 2; i < 5; i++ {
			w.net.CutBoth(host(i), brokerHost)
		}
		time.Sleep(5 * time.Second)
		if st := w.status(0); st.State != dsv.ReadOnly {
			w.t.Errorf("before the change it is %s: %q", st.State, st.Why)
		}
		s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		c, session, _ := w.session(0)
		_, err = c.Secrets.Get(context.Background(), session, simPath("K1"), dsv.ReadOptions{})
		if st := w.status(0); err == nil || st.State != dsv.Unavailable {
			w.t.Errorf("a read gives %v, and status says %s", err, st.State)
		}
		w.healLog()
	})
}
