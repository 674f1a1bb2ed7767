package query_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// backup is what a backup has of a node's audit log.
type backup struct {
	archive  []byte
	segments map[audit.SegmentID][]byte
}

func (n *node) backUp(t *testing.T) backup {
	same(t, "error", n.Record(audit.Entry{Operation: dsv.AuditBackup}), nil)
	archive, closed := n.Archive(ctx)
	b := backup{archive, map[audit.SegmentID][]byte{}}
	same(t, "error", n.Segments(closed, func(id audit.SegmentID, content []byte) error {
		b.segments[id] = content
		return nil
	}), nil)
	same(t, "segments", len(b.segments), len(closed))
	return b
}

func (b backup) restore(n *node) error {
	return n.Restore(ctx, b.archive, func(id audit.SegmentID) []byte { return b.segments[id] })
}

// loseAll starts all nodes again an hour later, with empty disks and other keys.
func (r *replicating) loseAll() {
	for _, id := range r.Members() {
		r.kill(id)
	}
	pause(time.Hour)
	for id, n := range r.nodes {
		n.volume.Volume = chain.NewMemory()
		n.key++
		n.start()
		r.set(func() { r.replaced[id] = true })
	}
}

func (r *replicating) serveAgain() {
	for id, n := range r.nodes {
		r.set(func() { n.down = false })
		r.replicate(id)
	}
	pause(5 * time.Second)
}

func TestARestoreBringsTheLogBack(t *testing.T) {
	withCopies(t, keepDefault, func(t *testing.T, r *replicating) {
		r.keep = defaultKeep
		first := r.poll()
		pause(2 * time.Minute)
		r.poll()
		pause(2 * time.Minute)
		last := r.poll()
		pause(3 * time.Second)
		same(t, "problems before", r.problems(), "") // This also gives the witnesses their heads.
		backups := map[dsv.NodeID]backup{}
		for _, id := range []dsv.NodeID{"n1", "n2", "n3"} {
			backups[id] = r.nodes[id].backUp(t)
		}

		r.loseAll()
		for id, b := range backups {
			same(t, "error", b.restore(r.nodes[id]), nil)
		}
		r.serveAgain()
		r.expectPolls("after the restore", 3, first, last)
		same(t, "problems", r.problems(), "")
		all := crypt.Must(r.query().Reads(ctx, dsv.AuditFilter{}, dsv.AuditBySecret))
		same(t, "the time after the backups is known", all.ReadsComplete, false)
		earlier := crypt.Must(r.query().Reads(ctx, dsv.AuditFilter{Until: last}, dsv.AuditBySecret))
		same(t, "the time before them is known", earlier.ReadsComplete, true)
	})
}

func TestARestoreGoesOnWithoutADamagedSegment(t *testing.T) {
	withCopies(t, nil, func(t *testing.T, r *replicating) {
		for range 3 {
			r.poll()
			pause(time.Minute)
		}
		r.fetch(readOf("last", "shop", "K0"))
		b := r.nodes["n1"].backUp(t)
		if len(b.segments) == 0 {
			t.Fatal("no segment is closed")
		}
		for _, content := range b.segments {
			content[len(content)/2] ^= 1
		}
		r.loseAll()
		if b.restore(r.nodes["n1"]) == nil {
			t.Error("the damage is not reported")
		}
		same(t, "error of a repetition, as after a crash", b.restore(r.nodes["n1"]), nil)
		r.serveAgain()
		same(t, "newer reads", len(r.events(dsv.AuditFilter{Caller: "last"}, 10)), 1)
		same(t, "problems", r.problems(), "n1 lost")
	})
}
