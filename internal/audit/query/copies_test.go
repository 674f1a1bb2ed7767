package query_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// replicating is a cluster whose nodes send their chains to each other.
type replicating struct {
	*cluster
	stops map[dsv.NodeID]func()
}

func withCopies(t *testing.T, change func(*node), test func(*testing.T, *replicating)) {
	bubble(t, change, func(t *testing.T, c *cluster) {
		r := &replicating{c, map[dsv.NodeID]func(){}}
		for _, id := range c.Members() {
			r.replicate(id)
			t.Cleanup(func() { r.stops[id]() })
		}
		pause(2 * time.Second)
		test(t, r)
	})
}

func (r *replicating) replicate(id dsv.NodeID) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func(l *audit.Log) {
		defer close(done)
		l.Replicate(ctx, r)
	}(r.nodes[id].Log)
	r.stops[id] = func() {
		cancel()
		<-done
	}
}

// pause lets the nodes work, and ends between two of their rounds.
func pause(d time.Duration) { time.Sleep(d + 7*time.Millisecond) }

func (r *replicating) kill(id dsv.NodeID) {
	r.stops[id]()
	r.set(func() { r.nodes[id].down = true })
	r.nodes[id].Close()
}

func (r *replicating) stop(id dsv.NodeID) {
	r.nodes[id].Finish(r)
	r.kill(id)
}

func (r *replicating) start(id dsv.NodeID) {
	pause(time.Second)
	r.nodes[id].start()
	r.set(func() { r.nodes[id].down = false })
	r.replicate(id)
	pause(3 * time.Second)
}

func (r *replicating) startWithNewDisk(id dsv.NodeID) {
	r.nodes[id].volume.Volume = chain.NewMemory()
	r.nodes[id].key++
	r.set(func() { r.replaced[id] = true })
	r.start(id)
}

func (r *replicating) copiesOf(origin dsv.NodeID) (at []string) {
	for _, id := range r.Members() {
		isCopy := func(name string) bool { return strings.HasPrefix(name, "copy."+string(origin)+".") }
		if slices.ContainsFunc(crypt.Must(r.nodes[id].volume.List()), isCopy) {
			at = append(at, string(id))
		}
	}
	return at
}

func gapsIn(c dsv.AuditCoverage) string {
	text := fmt.Sprint("complete ", c.Complete, ", reads ", c.ReadsComplete)
	for _, g := range c.Gaps {
		text += fmt.Sprint(", ", g.Node, " ", g.Kind)
	}
	return text
}

const whole = "complete true, reads true"

// summary returns the reads with their counts and marks, and what they lack.
func (c *cluster) summary(f dsv.AuditFilter) string {
	found := crypt.Must(c.query().Reads(ctx, f, dsv.AuditByCaller))
	text := ""
	for _, use := range found.Reads {
		text += fmt.Sprint(use.Key, "*", use.Count, use.Mark, " ")
	}
	return text + gapsIn(found.AuditCoverage)
}

// exporter counts the reads that an export gives, and fails if one comes twice.
type exporter struct {
	cursor, gaps string
	seen         map[string]bool
}

func (e *exporter) catchUp(c *cluster) string {
	for more := true; more; {
		page := crypt.Must(c.query().Export(ctx, reads, e.cursor, dsv.MaxList))
		for _, r := range page.Records {
			same(c.t, "seen before", e.seen[r.ID], false)
			e.seen[r.ID] = true
		}
		for _, gap := range page.Gaps {
			e.gaps += fmt.Sprint(" ", gap.Node, " ", gap.Kind)
		}
		e.cursor, more = page.Cursor, page.More
	}
	return fmt.Sprint(len(e.seen), e.gaps)
}

func newExporter() *exporter { return &exporter{seen: map[string]bool{}} }

func TestRecordsOutlastEveryDisk(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		following, paused := newExporter(), newExporter()
		paused.catchUp(r.cluster)
		for _, id := range slices.Concat(r.Members(), r.Members()) {
			r.fetch(readOf("app", "a", "K"+string(id))) // Only the stop sends these.
			r.stop(id)
			following.catchUp(r.cluster)
			r.startWithNewDisk(id)
		}
		same(t, "reads", r.summary(dsv.AuditFilter{}), "Kn1*2 Kn2*2 Kn3*2 Kn4*2 Kn5*2 "+whole)
		same(t, "events", len(r.events(reads, 3)), 10)
		same(t, "problems", r.problems(), "")
		// n1 to n3 each have a record of a read, and n1 a second one.
		for _, e := range []*exporter{following, paused, newExporter()} {
			same(t, "exported", e.catchUp(r.cluster), "40")
		}
		for _, name := range crypt.Must(r.nodes["n2"].volume.List()) {
			same(t, name+" in the clear", bytes.Contains(crypt.Must(r.nodes["n2"].volume.Load(name)), []byte("token:")), false)
		}

		r.set(func() { r.nodes["n1"].lie = func(response *auditpb.Response) { response.Records = nil } })
		r.set(func() { r.nodes["n3"].lie = r.nodes["n1"].lie })
		same(t, "if two members hide their copies", r.summary(dsv.AuditFilter{}), "Kn1*2 Kn2*2 Kn3*2 Kn4*2 Kn5*2 "+whole)
	})
}

func TestALargeChainIsCopiedAndVerified(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		r.kill("n2")
		for i := range 12_000 {
			r.record("n1", readOf("app", "a", fmt.Sprintf("%0100d", i)))
		}
		pause(2 * time.Second)
		same(t, "while its partner is away", r.nodes["n1"].Status().Copying, true)
		pause(15 * time.Second)
		same(t, "with a stand-in", fmt.Sprint(r.nodes["n1"].Status().Copying, r.copiesOf("n1")), "false [n2 n3]")
		r.start("n2")
		pause(3 * time.Minute)
		same(t, "when the partner is back", fmt.Sprint(r.copiesOf("n1")), "[n2]")

		r.stop("n1")
		r.startWithNewDisk("n1")
		same(t, "exported", newExporter().catchUp(r.cluster), "12000")
		same(t, "problems", r.problems(), "")
		volume := r.nodes["n2"].volume
		for _, name := range crypt.Must(volume.List()) {
			if b := crypt.Must(volume.Load(name)); strings.HasPrefix(name, "copy.n1.") && len(b) > 100_000 {
				b[99_000] ^= 1
				_ = volume.Store(name, b)
			}
		}
		same(t, "with a changed copy", r.problems(), "n1 changed")
		same(t, "the other copy serves", gapsIn(crypt.Must(r.query().Reads(ctx, reads, dsv.AuditBySecret)).AuditCoverage), whole)
	})
}

func TestARemovedMemberLeavesItsRecords(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		r.fetch(readOf("app", "a", "K"))
		r.fetch(readOf("app", "a", "K"))
		same(t, "records without a copy", r.nodes["n1"].Leave(), 0)
		given := readOf("app", "a", "L")
		given.GivenTo = "n2"
		same(t, "it refuses shards", r.nodes["n1"].Record(given) != nil, true)
		r.kill("n1")
		r.set(func() { r.removed = []dsv.NodeID{"n1"} })
		pause(3 * time.Second)
		for _, id := range r.Members() {
			r.stop(id)
			r.startWithNewDisk(id)
		}
		same(t, "reads", r.summary(dsv.AuditFilter{}), "K*2 "+whole)
		same(t, "problems", r.problems(), "")
		former := crypt.Must(r.query().Verify(ctx)).Chains[0]
		same(t, "its chain has witnesses", fmt.Sprint(former.Node, former.Witnesses), "n1[n2 n3 n4 n5]")
	})
}

func TestARecordDuringTheLastRoundIsCopiedToo(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		pause(3 * time.Second)
		var once sync.Once
		r.set(func() {
			r.nodes["n2"].lie = func(*auditpb.Response) {
				once.Do(func() { r.record("n1", readOf("app", "a", "LATE")) })
			}
		})
		same(t, "records without a copy", r.nodes["n1"].Leave(), 0)
		r.kill("n1")
		r.set(func() { r.removed = []dsv.NodeID{"n1"} })
		pause(3 * time.Second)
		same(t, "reads", r.summary(dsv.AuditFilter{}), "LATE*1 "+whole)
		same(t, "problems", r.problems(), "")
	})
}

func TestAnUnplannedLossIsTold(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		export := newExporter()
		r.fetch(readOf("app", "a", "COPIED"))
		pause(time.Minute)
		before := time.Now()
		r.record("n1", readOf("app", "b", "LAST"))
		pause(2 * time.Second)
		export.catchUp(r.cluster)
		r.fetch(readOf("app", "a", "LOST"))
		r.kill("n1")
		ofA := dsv.AuditFilter{Namespace: "a"}
		same(t, "while it is down", r.summary(ofA), "COPIED*1 LOST*1gateway_silent complete false, reads true, n1 silent")
		r.startWithNewDisk("n1")
		same(t, "with a new disk", r.summary(ofA), "COPIED*1 LOST*1gateway_gap complete false, reads true, n1 ended")
		same(t, "the event", r.events(ofA, 10)[0].Mark, dsv.AuditGatewayGap)
		same(t, "before", r.summary(dsv.AuditFilter{Until: before}), "COPIED*1 "+whole)
		same(t, "after", r.summary(dsv.AuditFilter{Namespace: "a", Since: time.Now()}), "LOST*1gateway_gap "+whole)
		same(t, "problems", r.problems(), "n1 ended")
		export.catchUp(r.cluster)
		same(t, "an export tells it once", export.catchUp(r.cluster), "7 n1 ended")

		pause(time.Minute)
		r.give(readOf("app", "c", "HIDDEN"), "n2", "n3", "n4")
		same(t, "the gap excuses no later read", r.events(reads, 1)[0].Mark, dsv.AuditUnreported)
		same(t, "a page of newer events", gapsIn(crypt.Must(r.query().Events(ctx, reads, "", 1)).AuditCoverage), whole)
	})
}

func TestTheLossOfAllDisksIsTold(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		r.fetch(readOf("app", "a", "K"))
		for _, id := range r.Members() {
			r.stop(id)
			r.nodes[id].volume.Volume = chain.NewMemory()
		}
		for _, id := range r.Members() {
			r.startWithNewDisk(id)
		}
		const ended = " n1 ended, n2 ended, n3 ended, n4 ended, n5 ended"
		same(t, "reads", r.summary(dsv.AuditFilter{}), "complete false, reads false,"+ended)
		same(t, "an export", newExporter().catchUp(r.cluster), "0"+strings.ReplaceAll(ended, ",", ""))
	})
}

func TestAMovedStoreIsNoGap(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		r.stop("n1")
		r.set(func() { r.replaced["n1"] = true })
		r.start("n1")
		same(t, "reads", r.summary(dsv.AuditFilter{}), whole)
	})
}

// Without Replicate, the nodes save no origin, like those of an earlier release.
func TestTheOriginOfAnEarlierReleasesChain(t *testing.T) {
	for _, newDisks := range []bool{false, true} {
		bubble(t, nil, func(t *testing.T, c *cluster) {
			time.Sleep(time.Second)
			c.written = time.Now()
			want := whole
			for id, n := range c.nodes {
				c.replaced[id] = true
				if newDisks {
					n.whileStopped(func() { n.volume.Volume = chain.NewMemory() })
					want = "complete false, reads false, n1 ended, n2 ended, n3 ended, n4 ended, n5 ended"
				}
			}
			for _, n := range c.nodes {
				n.whileStopped(func() {})
			}
			same(t, "after the upgrade", c.summary(dsv.AuditFilter{}), want)
		})
	}
}

func TestATimeWithoutRecordsIsTold(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		read := readOf("app", "a", "K")
		given := read
		given.GivenTo = "n2"
		failing := []dsv.NodeID{"n1", "n3", "n5"}
		for _, id := range failing {
			r.nodes[id].volume.fails.Store(true)
			same(t, "a shard is refused", r.nodes[id].Record(given) != nil, true)
		}
		same(t, "if only shards were refused", r.summary(dsv.AuditFilter{}), whole)

		export := newExporter()
		for range 2 {
			for _, id := range failing {
				same(t, "an event is missed", r.nodes[id].Record(read) != nil, true)
			}
			same(t, "an export tells it once", export.catchUp(r.cluster), "0 n1 unrecorded n3 unrecorded n5 unrecorded")
			pause(20 * time.Second)
		}
		const told = "complete false, reads true, n1 unrecorded, n3 unrecorded, n5 unrecorded"
		same(t, "meanwhile", r.summary(dsv.AuditFilter{}), told)

		r.kill("n1") // Only its copy knows.
		for _, id := range failing {
			r.nodes[id].volume.fails.Store(false)
		}
		r.start("n1")
		r.kill("n3") // Only its own file knows.
		r.kill("n4")
		r.start("n3")
		same(t, "after restarts", r.summary(dsv.AuditFilter{}), strings.Replace(told, "n5", "n4 silent, n5", 1))
		r.start("n4")
		same(t, "a later time", r.summary(dsv.AuditFilter{Since: time.Now()}), whole)

		pause(2 * time.Minute)
		r.nodes["n1"].volume.fails.Store(true)
		same(t, "another event is missed", r.nodes["n1"].Record(read) != nil, true)
		same(t, "the export", export.catchUp(r.cluster), "0 n1 unrecorded n3 unrecorded n5 unrecorded n1 unrecorded")
	})
}

func TestManyPeriodsStayCovered(t *testing.T) {
	var periods []*auditpb.Period
	for i := range int64(100) {
		periods = audit.JoinPeriods(periods, []*auditpb.Period{{From: 2 * i * audit.Minute, Until: 2*i*audit.Minute + 1}})
	}
	same(t, "periods", len(periods), 64)
	same(t, "the oldest", [2]int64{periods[0].From, periods[0].Until}, [2]int64{0, 72*audit.Minute + 1})
}

func TestACopyKeepsWhatAnOldDiskLacks(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		earlier := r.nodes["n1"].snapshot()
		r.record("n1", readOf("app", "a", "BETWEEN"))
		r.stop("n1")
		r.nodes["n1"].volume.Volume = earlier
		r.start("n1")
		for i := range 5 {
			r.record("n1", readOf("app", "b", fmt.Sprint("K", i)))
		}
		pause(3 * time.Minute)
		same(t, "reads", r.summary(dsv.AuditFilter{Namespace: "a"}), "BETWEEN*1 complete false, reads true, n1 ended")
		same(t, "both branches have a copy", fmt.Sprint(r.copiesOf("n1")), "[n2 n3]")
		same(t, "problems", r.problems(), "n1 changed")
	})
}

func TestCopiesExpireAndAgeIsTold(t *testing.T) {
	const keep = 8 * time.Minute
	withCopies(t, func(n *node) { n.cfg.Keep = keep }, func(t *testing.T, r *replicating) {
		r.keep = keep
		r.fetch(readOf("app", "a", "K"))
		r.stop("n1")
		r.startWithNewDisk("n1")
		same(t, "copies", fmt.Sprint(r.copiesOf("n1")), "[n1 n2]")
		pause(keep + 4*time.Minute)
		same(t, "copies later", fmt.Sprint(r.copiesOf("n1")), "[]")
		same(t, "all time", r.summary(dsv.AuditFilter{}),
			"complete false, reads false, n1 expired, n1 expired, n2 expired, n3 expired, n4 expired, n5 expired")
		same(t, "the time that is kept", r.summary(dsv.AuditFilter{Since: time.Now().Add(-keep)}), whole)
		same(t, "problems", r.problems(), "")
	})
}

func TestMembersWithoutRoomRefuseCopies(t *testing.T) {
	full := func(n *node) { n.cfg.Room = func() bool { return n.cfg.Node == "n1" } }
	withCopies(t, full, func(t *testing.T, r *replicating) {
		for i := range 11_000 {
			r.record("n1", readOf("app", "a", fmt.Sprint("K", i)))
		}
		pause(2 * time.Second)
		s := r.nodes["n1"].Status()
		same(t, "copies, copying, refused", fmt.Sprint(r.copiesOf("n1"), s.Copying, s.Refused), "[] false true")
	})
}

func TestOnlyItsNodeSendsACurrentChain(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		inventory := &auditpb.Request{Question: &auditpb.Request_Inventory{Inventory: &auditpb.Inventory{}}}
		name := crypt.Must(r.Query(ctx, "n1", inventory)).Holdings[0].Name
		for what, part := range map[string]*auditpb.Part{
			"from another member": {Name: name, Sender: "n3", Bounds: &auditpb.Bounds{CompleteAt: 1}},
			"of a stranger":       {Name: &auditpb.ChainName{Node: "n9", Chain: name.Chain}, Sender: "n9"},
			"with a path":         {Name: &auditpb.ChainName{Node: "../n1", Chain: name.Chain}},
			"malformed":           {Name: name, Sender: "n1", Frames: []byte("frames")},
		} {
			_, err := r.Query(ctx, "n2", &auditpb.Request{Question: &auditpb.Request_Part{Part: part}})
			same(t, what+" is refused", err != nil, true)
		}
	})
}
