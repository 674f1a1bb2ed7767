package txn_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/tests/kit/core"
)

const (
	// After pause, the log is no longer known to be healthy, and the node's second idle fetch waits at the broker.
	pause = 400 * time.Millisecond
	// moment lets an acknowledgement be taken that arrives at the same instant as its record.
	moment = time.Millisecond
)

// spread puts node 1 a round trip from the other nodes, and two from the log: the second stands for Kafka's replication.
func spread(t *testing.T, c *core.Cluster, trip time.Duration) {
	warm(t, c, 0)
	for _, other := range c.Nodes[1:] {
		c.Net.DelayBoth(c.Nodes[0].Host, other.Host, trip/2)
	}
	c.DelayLog(0, trip)
	_, err := c.Nodes[0].Rep.Appender.Barrier(t.Context(), 0) // The node's fetches start anew from this record.
	c.Must(err)
}

// announced returns a request that node 1 expects after a read.
func announced(c *core.Cluster, idempotencyKey string) *txn.Request {
	req := request(c, "K", "v")
	req.IdempotencyKey = idempotencyKey
	c.Nodes[0].Runner.Announce(req)
	return req
}

func TestRoundTripsOfALoneWrite(t *testing.T) {
	const trip = 30 * time.Millisecond
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		spread(t, c, trip)
		n := c.Nodes[0]
		for _, step := range []struct {
			name           string
			pause          time.Duration
			compares       bool
			trips, records int
		}{
			{"a write after a pause", pause, false, 5, 2},
			{"the next write", moment, false, 3, 1},
			{"an update after a pause", pause, true, 5, 2},
			{"the next update", moment, true, 4, 1},
		} {
			time.Sleep(step.pause)
			began := time.Now()
			before := n.Log.Stats().Appended
			req := request(c, "K", "v")
			if step.compares {
				req = announced(c, step.name)
				time.Sleep(trip)
			}
			_, err := run(n, 4*time.Second, req)
			c.Must(err)
			trips := int(time.Since(began).Round(trip) / trip)
			records := int(n.Log.Stats().Appended - before)
			if trips != step.trips || records != step.records {
				t.Errorf("%s: %d round trips and %d records, want %d and %d", step.name, trips, records, step.trips, step.records)
			}
		}
	})
}

// On a long line, a group that started beside the one before would wait for its record, and then for a BARRIER.
func TestRoundTripsOfGroupsOnALongLine(t *testing.T) {
	const trip = 100 * time.Millisecond
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		spread(t, c, trip)
		var writers sync.WaitGroup
		for i := range 4 {
			writers.Go(func() {
				var took time.Duration
				for range 8 {
					time.Sleep(moment)
					began := time.Now()
					if _, err := run(c.Nodes[0], 4*time.Second, request(c, fmt.Sprint("K", i), "v")); err != nil {
						t.Error(err)
					}
					took = time.Since(began)
				}
				if took.Round(trip) != 3*trip {
					t.Errorf("the last write of K%d took %v, want three round trips", i, took)
				}
			})
			time.Sleep(trip)
		}
		writers.Wait()
	})
}

func TestNoEarlyProbe(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		check := func(when, idempotencyKey string) {
			time.Sleep(time.Second)
			before := c.Nodes[0].Log.Stats().Appended
			announced(c, idempotencyKey).Withdraw()
			if c.Nodes[0].Log.Stats().Appended != before {
				t.Errorf("a record was appended %s", when)
			}
		}
		check("before the barrier of the first write", "key")
		warm(t, c, 0)
		check("for an update that may not need the log", "")
	})
}

func TestAnUnansweredEarlyProbeHoldsTheWriteBack(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		spread(t, c, 30*time.Millisecond)
		time.Sleep(pause)
		c.CutLog(0)
		_, err := run(c.Nodes[0], 4*time.Second, announced(c, "key"))
		want(t, err, dsv.KindUnavailable, dsv.CodeLogUnavailable, dsv.PhaseOrdering)
		c.HealLog(0)
		c.WaitSettled(time.Minute)
		if _, ok := c.Newest(1, core.Path("app", "K")); ok {
			t.Error("a refused write is there")
		}
	})
}
