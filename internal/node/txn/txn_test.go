package txn_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestCommit(t *testing.T) {
	bubble(t, core.Options{Nodes: 6}, func(t *testing.T, c *core.Cluster) {
		for i, n := range c.Nodes { // one of them is no holder
			res, err := run(n, 4*time.Second, request(c, "K", "v"))
			if err != nil {
				t.Fatalf("%s: %v", n.ID, err)
			}
			if res.Status.State != meta.TxCommitted || res.Status.Results[0].Version != uint64(i+1) || res.Position.Offset != res.Status.DecidedOffset {
				t.Errorf("%s: %+v", n.ID, res)
			}
		}
		if got := len(c.Commits(0)); got != 6 {
			t.Errorf("%d records of 6 writes", got)
		}
		c.WaitSettled(time.Minute)
		c.WaitShards(core.Path("app", "K").NS, 6)
	})
}

// Two holders hang: 503 in the writing phase, and the log never hears of it.
func TestDeadlineBeforeCommit(t *testing.T) {
	for name, quiet := range map[string]time.Duration{"busy log": 0, "quiet log": time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				c.WaitShards(core.Path("app", "K").NS, 1)
				time.Sleep(quiet)
				goodBy(t, c, quiet == 0)
				c.Cut(0, 3)
				c.Cut(0, 4)
				res, err := run(c.Nodes[0], time.Second, request(c, "K", "v"))
				want(t, err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
				if e := dsv.AsError(err); e.Have != 3 || e.Need != 4 || len(e.Silent) != 2 {
					t.Errorf("%+v", e)
				}
				c.Heal(0, 3) // what was sent arrives now
				c.Heal(0, 4)
				c.WaitSettled(time.Minute)
				if got := len(c.Commits(0)); got != 1 {
					t.Errorf("%d COMMITs, want that of the first write", got)
				}
				for i, n := range c.Nodes {
					if s := c.StatusOf(i, res.Tx).State; s != meta.TxExpired {
						t.Errorf("%s: %v", n.ID, s)
					}
				}
				c.WaitShards(core.Path("app", "K").NS, 1) // a PREPARE that its abort overtook expires by the clock
			})
		})
	}
}

// The log hears of a write when the holders have acknowledged it.
func TestCommitComesLast(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		x, wait := stuck(c, 4*time.Second)
		time.Sleep(50 * time.Millisecond)
		if got := len(c.Commits(0)); got != 1 {
			t.Errorf("%d COMMITs before four holders have it", got)
		}
		c.Heal(0, 3)
		c.Heal(0, 4)
		res, err := wait()
		if err != nil || res.Status.State != meta.TxCommitted || res.Tx != x {
			t.Errorf("%+v, %v", res, err)
		}
		c.WaitSettled(time.Minute)
	})
}

// A gateway dies when holders have staged and the log has heard nothing: the
// staged rows go by the log's clock, and nothing took effect.
func TestCrashBeforeCommit(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.WaitShards(core.Path("app", "K").NS, 1)
		goodBy(t, c, true)
		x, wait := stuck(c, 4*time.Second)
		c.Nodes[0].Crash()
		_, _ = wait()
		if got := len(c.Commits(0)); got != 1 {
			t.Fatalf("%d COMMITs: this shows nothing", got)
		}
		if n := c.Nodes[1].Rep.Inspector.Stats().Staged; n != 1 {
			t.Fatalf("%d staged", n)
		}
		c.WaitSettledExcept(time.Minute, 0)
		for i, n := range c.Nodes[1:] {
			if s := c.WaitOutcome(i+1, x); s.State != meta.TxExpired {
				t.Errorf("%s: %v", n.ID, s.State)
			}
			if _, ok := c.Newest(i+1, core.Path("app", "K")); ok {
				t.Errorf("%s: it is there", n.ID)
			}
			if got := n.Rep.Inspector.Stats().Shards; got != 1 {
				t.Errorf("%s: %d shards, want that of the first write", n.ID, got)
			}
		}
	})
}

// A request that the log will never take reaches neither holders nor log.
func TestRequestThatIsAlwaysVoid(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		req := request(c, "K", "v")
		req.RequestID = string(make([]byte, meta.MaxRequestID+1))
		end := c.AppendBarrier(0)
		_, err := run(c.Nodes[0], 4*time.Second, req)
		want(t, err, dsv.KindInvalid, dsv.CodeInvalid, "")
		if got := c.AppendBarrier(0); got != end+1 || c.Nodes[1].Rep.Inspector.Stats().Staged != 0 {
			t.Errorf("%d records, %d staged", got-end-1, c.Nodes[1].Rep.Inspector.Stats().Staged)
		}
	})
}

// Whoever knows a transaction's id and its acknowledgements cannot commit it before its
// gateway does: the log wants the bytes behind the id.
func TestForeignCommit(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		x, wait := stuck(c, 2*time.Second)
		h := c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "K", Value: "x"})
		h.Tx = x
		for i, n := range c.Nodes {
			h.Ack(i, n.Keys())
		}
		c.Nodes[0].Applied(0, h.Commit())
		_, err := wait()
		want(t, err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
		c.Heal(0, 3)
		c.Heal(0, 4)
		c.WaitSettled(time.Minute)
		if s := c.WaitOutcome(1, x); s.State != meta.TxExpired {
			t.Errorf("%v", s.State)
		}
		if _, ok := c.Newest(1, core.Path("app", "K")); ok {
			t.Error("it took effect")
		}
	})
}

// A store is replaced while COMMIT is on its way, so one acknowledgement does not count. The
// write is not called refused: COMMIT is sent again when another holder has acknowledged.
func TestCommitWithOtherAcknowledgements(t *testing.T) {
	for name, heals := range map[string]bool{"another comes": true, "none comes": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				goodBy(t, c, true)
				c.DelayLog(0, 100*time.Millisecond)
				c.Cut(0, 4)
				var res txn.Result
				var err error
				var wg sync.WaitGroup
				wg.Go(func() { res, err = run(c.Nodes[0], 2*time.Second, request(c, "K", "v")) })
				x := seeTx(c, 1, "K")
				c.Nodes[3].Stop() // it would join again
				c.ReplaceStore(c.Nodes[3])
				time.Sleep(300 * time.Millisecond)
				if heals {
					c.Heal(0, 4)
				}
				wg.Wait()
				if heals && (err != nil || res.Tx != x || res.Status.State != meta.TxCommitted) {
					t.Errorf("%+v, %v", res, err)
				}
				if !heals {
					want(t, err, dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown, "")
				}
			})
		})
	}
}

// The node ends, or its replica does, in the middle of writes: every answer is
// a certain or an unknown one, and nothing breaks.
func TestStopUnderWrites(t *testing.T) {
	long.Only(t)
	for name, stop := range map[string]func(*core.Cluster){
		"close":    func(c *core.Cluster) { c.Nodes[0].Stop() },
		"sealed":   func(c *core.Cluster) { c.Nodes[0].Peers.Seal() },
		"replaced": func(c *core.Cluster) { c.ReplaceStore(c.Nodes[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				runner := c.Nodes[0].Runner
				var wg sync.WaitGroup
				type outcome struct {
					tx  dsv.TxID
					err error
				}
				out := make(chan outcome, 1000)
				for range 8 {
					wg.Go(func() {
						for range 30 {
							ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
							res, err := runner.Run(ctx, request(c, "K", "v"))
							cancel()
							out <- outcome{res.Tx, err}
							if dsv.KindOf(err) == dsv.KindUnavailable {
								return
							}
							time.Sleep(time.Millisecond)
						}
					})
				}
				time.Sleep(12 * time.Millisecond)
				stop(c)
				wg.Wait()
				close(out)
				c.WaitSettledExcept(time.Minute, 0)
				n := 0
				for o := range out {
					switch {
					case o.err == nil:
						n++
						if s := c.StatusOf(1, o.tx); s.State != meta.TxCommitted {
							t.Errorf("acknowledged and %v", s.State)
						}
					case dsv.KindOf(o.err) == dsv.KindUnavailable:
						if s := c.StatusOf(1, o.tx); !o.tx.IsZero() && s.State == meta.TxCommitted {
							t.Errorf("refused (%v) and committed", o.err)
						}
					case dsv.KindOf(o.err) != dsv.KindUnknownOutcome:
						t.Errorf("%v", o.err)
					}
				}
				if n == 0 {
					t.Error("nothing was acknowledged before")
				}
			})
		})
	}
}
