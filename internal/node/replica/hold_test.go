package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// promisedLag is how much later than otherwise a node may apply a record that no request needs.
const promisedLag = 25 * time.Millisecond

// streamGap is the time between two records of a stream.
const streamGap = 3 * time.Millisecond

// streamUntilHeld appends records until the node holds one back, and returns its offset.
func streamUntilHeld(t *testing.T, c *core.Cluster, n *core.Node) int64 {
	t.Helper()
	for range 200 {
		time.Sleep(streamGap)
		before := n.Rep.Partitions.Applied(0)
		offset := c.AppendBarrier(0)
		synctest.Wait()
		if before == offset-1 && n.Rep.Partitions.Applied(0) < offset { // Nearly all of the hold is still to come.
			return offset
		}
	}
	t.Fatal("the node has applied every record at once")
	return 0
}

func TestRecordsThatNobodyNeedsAreAppliedInSteps(t *testing.T) {
	bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[1]
		streamUntilHeld(t, c, n)
		const records = 100
		appended := map[int64]time.Time{}
		steps := map[int64]bool{}
		for range records {
			time.Sleep(streamGap)
			appended[c.AppendBarrier(0)] = time.Now()
			synctest.Wait()
			applied := n.Rep.Partitions.Applied(0)
			steps[applied] = true
			if at, ok := appended[applied+1]; ok && time.Since(at) > promisedLag {
				t.Fatalf("offset %d has waited for %v", applied+1, time.Since(at))
			}
			if lag := n.Rep.Freshness.Lag(0); lag != 0 || n.Rep.Freshness.Pulling(0) {
				t.Fatalf("the node takes the hold for a fault, with a lag of %v", lag)
			}
		}
		if len(steps) > records/4 {
			t.Errorf("%d records took %d transactions", records, len(steps))
		}

		last := streamUntilHeld(t, c, n)
		time.Sleep(promisedLag)
		if applied := n.Rep.Partitions.Applied(0); applied != last {
			t.Errorf("after the stream, offset %d of %d is applied", applied, last)
		}
	})
}

func TestHeldRecordsAreAppliedAsSoonAsTheyAreNeeded(t *testing.T) {
	path := core.Path("app", "K")
	for name, need := range map[string]func(c *core.Cluster, n *core.Node, held int64) error{
		"a record of the control topic": func(c *core.Cluster, n *core.Node, _ int64) error {
			offset := c.AppendBarrier(commitlog.Control)
			synctest.Wait()
			if n.Rep.Partitions.Applied(commitlog.Control) != offset {
				c.T.Error("the control topic is held back")
			}
			return nil
		},
		"a write": func(c *core.Cluster, n *core.Node, _ int64) error {
			_, err := n.Gateway.Secrets.Write(c.T.Context(), n.Session(), path.NS,
				dsv.Op{Kind: dsv.OpCreate, Key: core.Path("app", "NEW").Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{})
			return err
		},
		"a strict read": func(c *core.Cluster, n *core.Node, _ int64) error {
			_, err := n.Gateway.Secrets.Get(c.T.Context(), n.Session(), path, dsv.ReadOptions{})
			return err
		},
		"a position": func(c *core.Cluster, n *core.Node, held int64) error {
			return n.Rep.Partitions.WaitApplied(c.T.Context(), dsv.Position{Offset: held})
		},
		"a barrier": func(c *core.Cluster, n *core.Node, _ int64) error {
			_, err := n.Rep.Appender.Barrier(c.T.Context(), 0)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[1]
				_, err := n.Put(path, "v")
				c.Must(err)
				held := streamUntilHeld(t, c, n)
				began := time.Now()
				c.Must(need(c, n, held))
				synctest.Wait()
				if applied := n.Rep.Partitions.Applied(0); applied < held || time.Since(began) > streamGap {
					t.Errorf("offset %d of %d is applied after %v", applied, held, time.Since(began))
				}
			})
		})
	}
}

func TestSingleRecordsAreNotHeld(t *testing.T) {
	bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[1]
		streamUntilHeld(t, c, n)
		time.Sleep(time.Second)
		for range 10 {
			offset := c.AppendBarrier(0)
			time.Sleep(streamGap)
			if n.Rep.Partitions.Applied(0) != offset {
				t.Fatalf("offset %d is held back", offset)
			}
		}
	})
}

func TestNothingIsHeldAtANodeThatServesReads(t *testing.T) {
	bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		n, path := c.Nodes[1], core.Path("app", "K")
		_, err := n.Put(path, "v")
		c.Must(err)
		for i := range 200 {
			if i%50 == 0 {
				_, err := n.Gateway.Secrets.Get(t.Context(), n.Session(), path, dsv.ReadOptions{})
				c.Must(err)
			}
			offset := c.AppendBarrier(0)
			time.Sleep(streamGap)
			if n.Rep.Partitions.Applied(0) != offset {
				t.Fatalf("offset %d is held back", offset)
			}
		}
	})
}
