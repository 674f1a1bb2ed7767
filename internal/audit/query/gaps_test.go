package query_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/crypt"
)

var inA = dsv.AuditFilter{Namespace: "a"}

// snapshotOf returns a function that kills some nodes, and puts their disks back to the present state.
func (r *replicating) snapshotOf(ids ...dsv.NodeID) (goBack func()) {
	disks := map[dsv.NodeID]chain.Volume{}
	for _, id := range ids {
		disks[id] = r.nodes[id].snapshot()
	}
	return func() {
		for id, disk := range disks {
			r.kill(id)
			r.nodes[id].volume.Volume = disk
		}
	}
}

func TestDisksThatGoBackAreTold(t *testing.T) {
	for want, ids := range map[string][]dsv.NodeID{
		"K*1gateway_gap complete false, reads true, n1 ended, n2 ended": {"n1", "n2"},
		"complete false, reads false, n1 ended, n2 ended, n3 ended":     {"n1", "n2", "n3", "n4"},
	} {
		withCopies(t, nil, func(t *testing.T, r *replicating) {
			pause(2 * time.Minute)
			before := time.Now().Truncate(time.Minute)
			r.give(readOf("app", "b", "KEPT"), "n1", "n2", "n3")
			pause(2 * time.Second)
			export := newExporter()
			export.catchUp(r.cluster)
			goBack := r.snapshotOf(ids...)
			r.fetch(readOf("thief", "a", "K"))
			pause(20 * time.Second)
			goBack()
			for _, id := range ids {
				r.start(id)
			}
			same(t, "reads", r.summary(inA), want)
			export.catchUp(r.cluster)
			same(t, "an export tells it once", strings.Count(export.catchUp(r.cluster), "n1 ended"), 1)
			same(t, "before", r.summary(dsv.AuditFilter{Namespace: "a", Until: before}), whole)
			pause(time.Minute)
			same(t, "after", r.summary(dsv.AuditFilter{Namespace: "a", Since: time.Now()}), whole)

			for _, id := range r.Members() {
				r.stop(id)
				r.startWithNewDisk(id)
			}
			same(t, "after new disks", r.summary(inA), want)
		})
	}
}

func TestAChainHasOutgrownItsLostHead(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		goBack := r.snapshotOf("n1", "n2")
		pause(time.Second)
		r.record("n1", readOf("thief", "a", "K"))
		pause(20 * time.Second)
		goBack()
		setLie := func(lie func(*auditpb.Response)) {
			for _, id := range r.Members()[1:] {
				r.set(func() { r.nodes[id].lie = lie })
			}
		}
		hideHeads := func(response *auditpb.Response) { response.Heads = nil }
		setLie(hideHeads)
		r.start("n2")
		r.start("n1")
		started := time.Now()
		for i := range 5 {
			r.record("n1", readOf("app", "b", fmt.Sprint("K", i)))
		}
		pause(2 * time.Minute)
		r.stop("n1")
		setLie(nil)
		r.start("n1")
		const want = "complete false, reads true, n1 ended"
		same(t, "reads", r.summary(inA), want)
		since := dsv.AuditFilter{Namespace: "a", Since: started.Add(time.Minute)}
		same(t, "it ends with the first start", r.summary(since), whole)

		r.kill("n1")
		r.kill("n2")
		setLie(hideHeads)
		r.start("n1")
		same(t, "from its own file", r.summary(inA), want+", n2 silent")
	})
}

func TestAPowerCutIsNoGap(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		for i := range 3 {
			r.record("n1", readOf("app", "b", fmt.Sprint("SYNCED", i)))
			pause(2 * time.Second)
			cutPower := r.snapshotOf("n1")
			r.nodes["n1"].volume.syncHangs.Store(true)
			r.record("n1", readOf("app", "b", "UNSYNCED"))
			pause(20 * time.Second)
			r.stops["n1"]()
			r.set(func() { r.nodes["n1"].down = true })
			r.nodes["n1"].volume.syncHangs.Store(false)
			cutPower()
			r.start("n1")
			same(t, "reads", r.summary(inA), whole)
		}
	})
}

func TestAForgedHeadIsNoGap(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		r.stop("n1")
		forge := func(response *auditpb.Response) {
			for _, h := range response.Heads {
				if h.Node == "n1" {
					h.Sequence += 100
				}
			}
		}
		r.set(func() { r.nodes["n3"].lie = forge })
		r.start("n1")
		same(t, "reads", r.summary(inA), whole)
	})
}

// A node without a volume begins a chain at each start.
func TestManyNewDisksLoseNothing(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		const disks = 70
		export := newExporter()
		for i := range disks {
			r.record("n1", readOf("app", "a", fmt.Sprint("K", i)))
			r.stop("n1")
			r.startWithNewDisk("n1")
			if i%30 == 0 {
				export.catchUp(r.cluster)
			}
		}
		same(t, "copies", fmt.Sprint(r.copiesOf("n1")), "[n1 n2]")
		same(t, "uncopied", r.nodes["n1"].Status().Uncopied, 0)
		same(t, "exported, without gaps", export.catchUp(r.cluster), fmt.Sprint(disks))
		same(t, "the cursor stays short", len(export.cursor) < 1000, true)
		same(t, "exported again", export.catchUp(r.cluster), fmt.Sprint(disks))
	})
}

func TestFewRefusedRecordsAreTold(t *testing.T) {
	var room atomic.Bool
	withCopies(t, func(n *node) { n.cfg.Room = room.Load }, func(t *testing.T, r *replicating) {
		same(t, "at first", r.nodes["n1"].Status().Refused, false)
		for range 3 {
			pause(time.Minute)
			same(t, "while it lasts", r.nodes["n1"].Status().Refused, true)
		}
		room.Store(true)
		pause(2 * time.Minute)
		s := r.nodes["n1"].Status()
		same(t, "with room", fmt.Sprint(s.Refused, s.Uncopied), "false 0")
	})
}

func TestALateNewDiskIsNoGap(t *testing.T) {
	const keep = 8 * time.Minute
	withCopies(t, func(n *node) { n.cfg.Keep = keep }, func(t *testing.T, r *replicating) {
		r.keep = keep
		for _, away := range []time.Duration{keep / 2, keep * 3 / 2} {
			r.stop("n1")
			pause(away)
			r.startWithNewDisk("n1")
			for range 12 {
				same(t, "the time that is kept", r.summary(dsv.AuditFilter{Since: time.Now().Add(-keep)}), whole)
				pause(time.Minute)
			}
		}
		r.stop("n1")
		pause(time.Second)
		var chains int
		for _, name := range crypt.Must(r.nodes["n2"].volume.List()) {
			if strings.HasPrefix(name, "copy.n1.") && strings.HasSuffix(name, ".bounds") {
				chains++
			}
		}
		same(t, "chains that have not expired", chains, 1)
	})
}

func TestEventsOfANewSecretInAnOldCluster(t *testing.T) {
	const keep = 8 * time.Minute
	bubble(t, func(n *node) { n.cfg.Keep = keep }, func(t *testing.T, c *cluster) {
		pause(2 * keep)
		isComplete := func(created int64) bool {
			q := query.New(query.Config{Cluster: c, Scope: c.scope, K: 3, Keep: keep, SecretSince: created})
			return crypt.Must(q.Events(ctx, dsv.AuditFilter{Namespace: "a", Key: "K"}, "", 10)).Complete
		}
		same(t, "a new secret", isComplete(time.Now().UnixMicro()), true)
		same(t, "one of unknown age", isComplete(0), false)
	})
}
