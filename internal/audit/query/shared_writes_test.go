package query_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
)

// recordDuringAWrite has n1 record entries concurrently, while the write of a first read lasts until release is called.
// It returns how many of the entries were refused.
func (c *cluster) recordDuringAWrite(entries []audit.Entry, release func()) (refused int) {
	n := c.nodes["n1"]
	n.volume.writeHangs.Store(true)
	var requests sync.WaitGroup
	requests.Go(func() { _ = n.Record(readOf("other", "b", "FIRST")) })
	synctest.Wait()
	results := make(chan error, len(entries))
	for _, e := range entries {
		requests.Go(func() { results <- n.Record(e) })
	}
	synctest.Wait()
	same(c.t, "requests that have not waited for their record", len(results), 0)
	release()
	requests.Wait()
	for range entries {
		if <-results != nil {
			refused++
		}
	}
	return refused
}

// repeatedReads returns reads of three secrets, ten of each.
func repeatedReads() (entries []audit.Entry) {
	for i := range 30 {
		entries = append(entries, readOf("app", "a", fmt.Sprint("K", i%3)))
	}
	return entries
}

func TestConcurrentRequestsShareAWrite(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		n := c.nodes["n1"]
		writes, records := n.volume.writes.Load(), n.Status().Records
		same(t, "refused", c.recordDuringAWrite(repeatedReads(), func() { n.volume.writeHangs.Store(false) }), 0)
		same(t, "writes", n.volume.writes.Load()-writes, 2)
		same(t, "records", n.Status().Records-records, 4)
		app := dsv.AuditFilter{Caller: "app"}
		same(t, "reads", c.uses(app, dsv.AuditByCaller), "a:K0/app*10 a:K1/app*10 a:K2/app*10")
		c.crash()
		same(t, "events after a crash", len(c.events(app, 10)), 3)
		same(t, "problems", c.problems(), "")
	})
}

func TestAllWhoShareAWriteLearnOfItsFailure(t *testing.T) {
	for _, fault := range []string{"fails", "hangs"} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, nil, func(t *testing.T, c *cluster) {
				n := c.nodes["n1"]
				began := time.Now()
				refused := c.recordDuringAWrite(repeatedReads(), func() {
					n.volume.fails.Store(fault == "fails")
					n.volume.writeHangs.Store(fault == "hangs")
				})
				same(t, "refused", refused, 30)
				same(t, "waited at most 2 s", time.Since(began) <= 2*time.Second, true)
				same(t, "missed", n.Status().Missed, 31)
				n.volume.fails.Store(false)
				n.volume.writeHangs.Store(false)
				time.Sleep(3 * time.Second)
				c.record("n1", readOf("app", "a", "AFTER"))
				same(t, "events", brief(c.events(dsv.AuditFilter{Caller: "app"}, 10)), "AFTER*1[]")
			})
		})
	}
}

func TestTwinsInOneWriteAreCountedInTheJournal(t *testing.T) {
	bubble(t, keepDefault, func(t *testing.T, c *cluster) {
		c.keep = defaultKeep
		untilMonday()
		c.poll()
		pause(time.Hour)
		e := readOf("poller", "shop", "K1000")
		same(t, "error of the gateway", c.nodes["n1"].Record(e, e, e), nil)
		e.GivenTo = "n1"
		n := c.nodes["n2"]
		writes := n.volume.writes.Load()
		same(t, "error", n.Record(e, e, e), nil)
		same(t, "writes", n.volume.writes.Load()-writes, 1)
		f := dsv.AuditFilter{Namespace: "shop", Key: "K1000"}
		same(t, "reads", c.uses(f, dsv.AuditByCaller), "shop:K1000/poller*4")
	})
}

func TestWithSyncNoEntryIsLeftToABatch(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.Sync = true }, func(t *testing.T, c *cluster) {
		n := c.nodes["n1"]
		same(t, "error", n.RecordOrBatch(audit.WithBatch(ctx, new(audit.Batch)), readOf("app", "a", "K")), nil)
		same(t, "syncs", n.volume.syncs.Load(), 1)
	})
}
