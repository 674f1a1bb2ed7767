package txn_test

import (
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// A log known to be silent: refused at once, nothing handed over, nothing staged.
func TestSilentLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		n := c.Nodes[0]
		c.CutLog(0)
		time.Sleep(1200 * time.Millisecond)
		before := n.Log.Stats().Appended
		for range 3 {
			began := time.Now()
			_, err := run(n, 4*time.Second, request(c, "K", "v"))
			want(t, err, dsv.KindUnavailable, dsv.CodeLogUnavailable, dsv.PhaseOrdering)
			if d := time.Since(began); d > 100*time.Millisecond {
				t.Errorf("it took %v", d)
			}
		}
		if after := n.Log.Stats().Appended; after != before {
			t.Errorf("%d records were handed over", after-before)
		}
		for _, m := range c.Nodes {
			if st := m.Rep.Inspector.Stats(); st.Staged != 0 {
				t.Errorf("%s: %d staged rows", m.ID, st.Staged)
			}
		}
		c.HealLog(0)
		c.Eventually(3*time.Second, func() error { _, err := run(n, time.Second, request(c, "K", "v")); return err })
	})
}

// The log falls silent just before a write, which therefore stages nothing.
func TestLogFallsSilent(t *testing.T) {
	for name, first := range map[string]bool{"first write of the process": true, "a later one": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				if !first {
					warm(t, c, 0)
					time.Sleep(time.Second) // not known good any more
				}
				c.CutLog(0)
				began := time.Now()
				_, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v"))
				want(t, err, dsv.KindUnavailable, dsv.CodeLogUnavailable, dsv.PhaseOrdering)
				if d := time.Since(began); d > 1300*time.Millisecond {
					t.Errorf("it took %v", d)
				}
				time.Sleep(100 * time.Millisecond)
				for _, m := range c.Nodes {
					if st := m.Rep.Inspector.Stats(); st.StagedBytes > 0 {
						t.Errorf("%s: %d staged bytes after the answer", m.ID, st.StagedBytes)
					}
				}
				time.Sleep(5 * time.Second)
				c.HealLog(0)
				c.WaitSettled(time.Minute)
				if _, ok := c.Newest(1, core.Path("app", "K")); ok {
					t.Error("a refused write is there")
				}
			})
		})
	}
}

// The log stands still after COMMIT was handed over: 504, and the operation is
// settled the same way on every node.
func TestDeadlineAfterCommit(t *testing.T) {
	for name, lost := range map[string]bool{"the records pass later": false, "the connection breaks": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				time.Sleep(time.Second)
				c.DelayLog(0, 100*time.Millisecond)
				var res txn.Result
				var err error
				var wg sync.WaitGroup
				wg.Go(func() { res, err = run(c.Nodes[0], 4*time.Second, request(c, "K", "v")) })
				time.Sleep(250 * time.Millisecond) // the BARRIER is acknowledged at 200 ms, COMMIT arrives at 300 ms
				c.CutLog(0)
				if lost {
					c.ResetLog(0)
				}
				wg.Wait()
				want(t, err, dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown, "")
				if e := dsv.AsError(err); e.Operation != res.Tx.String() {
					t.Errorf("operation %q, want %q", e.Operation, res.Tx)
				}
				c.HealLog(0)
				c.WaitSettled(time.Minute)
				first := c.StatusOf(0, res.Tx)
				if !first.State.Final() {
					t.Fatalf("%v", first.State)
				}
				for i, n := range c.Nodes {
					if s := c.StatusOf(i, res.Tx); s.State != first.State || s.DecidedOffset != first.DecidedOffset {
						t.Errorf("%s: %v at %d, n1: %v at %d", n.ID, s.State, s.DecidedOffset, first.State, first.DecidedOffset)
					}
					_, ok := c.Newest(i, core.Path("app", "K"))
					if ok != (first.State == meta.TxCommitted) {
						t.Errorf("%s: live %v, %v", n.ID, ok, first.State)
					}
				}
			})
		})
	}
}

// The log's clock jumps while a write is under way: its COMMIT comes too late for ever, so the
// write is tried once more under a new txid, not twice.
func TestLateCommit(t *testing.T) {
	for name, times := range map[string]int{"once": 1, "twice": 2} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				var res txn.Result
				var err error
				var wg sync.WaitGroup
				var late []dsv.TxID
				c.DelayLog(0, 50*time.Millisecond)
				wg.Go(func() { res, err = run(c.Nodes[0], 4*time.Second, request(c, "K", "v")) })
				for range times {
					late = append(late, seeTx(c, 1, "K", late...))
					for range 4 {
						c.Broker.AdvanceClock(5 * time.Second)
						c.AppendBarrier(0)
					}
				}
				wg.Wait()
				if times == 1 {
					if err != nil || res.Tx == late[0] || res.Status.State != meta.TxCommitted || res.Status.Results[0].Version != 1 {
						t.Errorf("%+v, %v", res, err)
					}
				} else {
					want(t, err, dsv.KindUnavailable, dsv.CodeLogUnavailable, dsv.PhaseOrdering)
				}
				c.WaitSettled(time.Minute)
				for _, x := range late {
					if s := c.WaitOutcome(0, x); s.State != meta.TxExpired {
						t.Errorf("%v", s.State)
					}
				}
				for _, n := range c.Nodes {
					if st := n.Rep.Inspector.Stats(); st.Shards != int64(3-times) || st.Missing != 0 {
						t.Errorf("%s: %d shards, %d missing shards", n.ID, st.Shards, st.Missing)
					}
				}
				if got := len(c.Commits(0)); got != 1+2 {
					t.Errorf("%d COMMITs", got)
				}
			})
		})
	}
}

// While the log is known to be healthy, COMMIT does not wait for it; else a BARRIER has to be
// acknowledged first.
func TestCommitDoesNotWaitOnAGoodLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.DelayLog(0, 30*time.Millisecond)
		time.Sleep(time.Second)
		for i, want := range []time.Duration{120 * time.Millisecond, 60 * time.Millisecond} { // after a quiet time, and at once after that
			began := time.Now()
			if _, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v")); err != nil {
				t.Error(err)
			}
			if took := time.Since(began); took < want || took > want+30*time.Millisecond {
				t.Errorf("write %d took %v, want %v", i, took, want)
			}
		}
	})
}

// Whatever the brokers do to produce requests, an answer is what the log says.
func TestProduceFaults(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		n := c.Nodes[0]
		for i := range 30 {
			if i%2 == 0 {
				faults.FailProduce(c.Broker, 1+i%3)
			} else {
				faults.DropProduceAcks(c.Broker, 1+i%3)
			}
			before, _ := c.Newest(1, core.Path("app", "K"))
			res, err := run(n, 4*time.Second, request(c, "K", "v"))
			c.WaitSettled(time.Minute)
			c.Nodes[1].Applied(0, c.AppendBarrier(0))
			after, _ := c.Newest(1, core.Path("app", "K"))
			switch {
			case err == nil && (after.Number != before.Number+1 || c.WaitOutcome(1, res.Tx).State != meta.TxCommitted):
				t.Errorf("round %d: acknowledged version %d, %d before, %d after", i, res.Status.Results[0].Version, before.Number, after.Number)
			case dsv.KindOf(err) == dsv.KindUnavailable && after.Number != before.Number:
				t.Errorf("round %d: refused (%v), and version %d became %d", i, err, before.Number, after.Number)
			case err != nil && dsv.KindOf(err) != dsv.KindUnavailable && dsv.KindOf(err) != dsv.KindUnknownOutcome:
				t.Errorf("round %d: %v", i, err)
			}
		}
	})
}
