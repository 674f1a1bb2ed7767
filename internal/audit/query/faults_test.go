package query_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestARecordIsSyncedWithinASecond(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		syncs := &c.nodes["n1"].volume.syncs
		time.Sleep(time.Hour + time.Second)
		same(t, "syncs of a start and an idle hour", syncs.Swap(0), 1)
		c.fetch(readOf("app", "a", "K"))
		time.Sleep(999 * time.Millisecond)
		same(t, "syncs for two records", syncs.Load(), 1)
	})
}

func TestSpaceIsReservedGradually(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.ReserveBytes = 64 << 20 }, func(t *testing.T, c *cluster) {
		time.Sleep(time.Second)
		same(t, "MiB at the start", c.nodes["n1"].Status().Bytes>>20, 3)
		time.Sleep(2 * time.Hour)
		same(t, "MiB later", c.nodes["n1"].Status().Bytes>>20, 65)
	})
}

func TestSyncWaitsForTheDisk(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.Sync = true }, func(t *testing.T, c *cluster) {
		n := c.nodes["n1"]
		c.record("n1", readOf("app", "a", "K"))
		same(t, "syncs", n.volume.syncs.Load(), 1)
		n.volume.syncHangs.Store(true)
		for range 2 { // A repetition must not pass on the strength of a record that is not durable.
			same(t, "refused", n.Record(readOf("app", "a", "L")) != nil, true)
		}
		n.volume.syncHangs.Store(false)
		time.Sleep(2 * time.Second)
		c.record("n1", readOf("app", "a", "L"))
	})
}

func TestAFailingDiskRefusesUntilItWorks(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		n := c.nodes["n1"]
		c.record("n1", readOf("app", "a", "BEFORE"))
		n.volume.fails.Store(true)
		for range 3 {
			same(t, "refused", n.Record(readOf("app", "a", "DURING")) != nil, true)
			time.Sleep(1100 * time.Millisecond)
			same(t, "has a finding", n.Status().Failure != nil, true)
		}
		n.volume.fails.Store(false)
		time.Sleep(2 * time.Second)
		c.record("n1", readOf("app", "a", "AFTER"))
		same(t, "events", brief(c.events(reads, 10)), "AFTER*1[] BEFORE*1[]")
		same(t, "missed", n.Status().Missed, 3)
		same(t, "problems", c.problems(), "")
	})
}

func TestAHangingWriteDelaysOnlyOnce(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		n := c.nodes["n1"]
		n.volume.writeHangs.Store(true)
		began := time.Now()
		for range 10 {
			same(t, "refused", n.Record(readOf("app", "a", "K")) != nil, true)
		}
		same(t, "waited", time.Since(began), 2*time.Second)
		n.volume.writeHangs.Store(false)
		time.Sleep(2 * time.Second)
		same(t, "failure", n.Status().Failure, nil)
	})
}

func TestADetachedNodeWritesNoFile(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.Detached = func() bool { return true } }, func(t *testing.T, c *cluster) {
		c.fetch(readOf("app", "a", "K"))
		same(t, "events", brief(c.events(reads, 10)), "K*1[n1 n2 n3]")
		same(t, "problems", c.problems(), "")
		same(t, "files", len(crypt.Must(c.nodes["n1"].volume.List())), 0)
	})
}
