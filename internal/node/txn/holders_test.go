package txn_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/health"
	shared "github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A quorum known to be gone is refused at once, before anything is staged.
func TestQuorumKnownToBeGone(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.Nodes[3].Stop()
		c.Nodes[4].Stop()
		c.Eventually(10*time.Second, func() error {
			if c.Nodes[0].Peers.Reachable("n4") || c.Nodes[0].Peers.Reachable("n5") {
				return errors.New("connected")
			}
			return nil
		})
		before := c.Nodes[0].Log.Stats().Appended
		began := time.Now()
		_, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v"))
		want(t, err, dsv.KindUnavailable, dsv.CodeWriteQuorum, dsv.PhaseWriting)
		if d := time.Since(began); d > 100*time.Millisecond {
			t.Errorf("it took %v", d)
		}
		if e := dsv.AsError(err); e.Have != 3 || e.Need != 4 || len(e.Silent) != 2 {
			t.Errorf("%+v", e)
		}
		if after := c.Nodes[0].Log.Stats().Appended; after != before {
			t.Errorf("%d records were handed over", after-before)
		}
	})
}

func TestAcks(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.Net.Delay(c.Nodes[0].Host, c.Nodes[4].Host, func() time.Duration { return 300 * time.Millisecond })
		began := time.Now()
		if _, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v")); err != nil || time.Since(began) > 200*time.Millisecond {
			t.Fatalf("w acknowledgements are enough: %v after %v", err, time.Since(began))
		}
		if v, _ := c.Newest(0, core.Path("app", "K")); len(v.Holders) != 4 {
			t.Errorf("%d acknowledgements", len(v.Holders))
		}
	})
}

// An update that changes nothing writes nothing; its answer is kept.
func TestKeep(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		req := func() *txn.Request {
			r := request(c, "WARM", "v")
			r.IdempotencyKey = "once"
			r.Ops = []shared.Op{{Kind: metapb.OpKind_KEEP, RequestedKind: metapb.OpKind_PUT, Key: r.Ops[0].Key, Version: 1}}
			return r
		}
		res, err := run(c.Nodes[0], 4*time.Second, req())
		if err != nil || !res.Status.Results[0].Unchanged || res.Status.Results[0].Version != 1 {
			t.Fatalf("%+v, %v", res, err)
		}
		again := request(c, "WARM", "v")
		again.IdempotencyKey = "once"
		for i, r := range []*txn.Request{again, req()} {
			dup, err := run(c.Nodes[i+1], 4*time.Second, r)
			if err != nil || dup.Status.DuplicateOf != res.Tx || dup.Status.Code != meta.CodeDuplicate {
				t.Errorf("%+v, %v; want a duplicate of %v", dup, err, res.Tx)
			}
		}
		c.WaitSettled(time.Minute)
		c.WaitShards(core.Path("app", "K").NS, 1)
	})
}

// Holders that refuse the caller refuse the write: 401 or 403, not 503.
func TestHoldersValidate(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		req := request(c, "K", "v")
		req.Proof.Signer = c.Signer(auth.NewToken().Text())
		req.Caller = "token:" + req.Proof.Signer.ID
		_, err := run(c.Nodes[0], 4*time.Second, req)
		want(t, err, dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "")
		c.WaitSettled(time.Minute)
		if _, ok := c.Newest(0, core.Path("app", "K")); ok {
			t.Error("it is there")
		}
	})
}

// An acknowledgement under a store id that the gateway has not read the
// JOIN of yet counts once it has.
func TestAckBeforeItsJoinIsRead(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.Nodes[3].Stop()
		c.DelayLog(0, 450*time.Millisecond)
		read := func() bool { return c.Nodes[0].Rep.Partitions.IsActiveStore(0, "n5", c.Nodes[4].Rep.Identity.ID()) }
		for try := 0; try == 0 || read(); try++ { // it may take longer to connect again than to read the JOIN
			if try == 10 {
				t.Fatal("it has always read the JOIN already: this shows nothing")
			}
			c.Nodes[4].Crash()
			c.Nodes[4].Start()
			c.Eventually(10*time.Second, func() error {
				if !c.Nodes[0].Peers.Reachable("n5") {
					return errors.New("not connected")
				}
				return c.Nodes[4].Rep.Health.Check(health.DelaysStart)
			})
		}
		if _, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v")); err != nil {
			t.Errorf("%v", err)
		}
	})
}

// An acknowledgement under a replaced store id does not count: the gateway
// waits for another one instead of a COMMIT that the log would refuse.
func TestAckOfAReplacedStore(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0)
		c.CutLog(4) // the old process does not hear of it
		_, off := c.ReplaceStore(c.Nodes[4])
		c.Nodes[0].Applied(0, off)
		c.Net.Delay(c.Nodes[0].Host, c.Nodes[3].Host, func() time.Duration { return 200 * time.Millisecond })
		if _, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v")); err != nil {
			t.Errorf("%v", err)
		}
		if v, _ := c.Newest(0, core.Path("app", "K")); len(v.Holders) != 4 {
			t.Errorf("%d acknowledgements", len(v.Holders))
		}
	})
}

// A holder that was unreachable gets its shard afterwards, without a record.
func TestLateFill(t *testing.T) {
	for name, d := range map[string]time.Duration{"slow": time.Second, "cut off": 0} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				n := c.Nodes[4]
				if d > 0 {
					c.Net.Delay(c.Nodes[0].Host, n.Host, func() time.Duration { return d })
				} else {
					c.Cut(0, 4)
				}
				res, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v"))
				if err != nil {
					t.Fatal(err)
				}
				n.Applied(0, res.Position.Offset)
				if st := n.Rep.Inspector.Stats(); st.Missing != 1 || st.Shards != 1 {
					t.Errorf("%d shards, %d missing shards before", st.Shards, st.Missing)
				}
				if d == 0 {
					time.Sleep(4 * time.Second) // the connection is given up
					c.Heal(0, 4)
				}
				c.Eventually(10*time.Second, func() error {
					if st := n.Rep.Inspector.Stats(); st.Missing != 0 || st.Shards != 2 {
						return errors.New("the shard is missing")
					}
					return nil
				})
				if end := c.AppendBarrier(0); end != res.Position.Offset+1 {
					t.Errorf("%d records for it", end-res.Position.Offset-1)
				}
			})
		})
	}
}

// A CONFIG comes between the acknowledgements and COMMIT, or while the gateway does not know it
// yet. The write starts again by itself, and takes effect once.
func TestConfigDuringAWrite(t *testing.T) {
	for name, known := range map[string]bool{"before COMMIT": false, "only the gateway is behind": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				warm(t, c, 0)
				c.DelayLog(0, 50*time.Millisecond)
				done := make(chan error, 1)
				write := func() {
					_, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v"))
					done <- err
				}
				if !known {
					go write()
					time.Sleep(10 * time.Millisecond) // all holders have acknowledged
				}
				next := c.Config()
				config, err := next.Sign(c.Operator, c.Config())
				c.Must(err)
				at := c.Append(0, &metapb.Record{Body: &metapb.Record_Config{Config: config}})
				if known {
					for _, holder := range c.Nodes[1:] {
						holder.Applied(0, at)
					}
					go write()
				}
				if err := <-done; err != nil {
					t.Fatal(err)
				}
				if v, _ := c.Newest(0, core.Path("app", "K")); v.Number != 1 || v.CommittedOffset < at {
					t.Errorf("version %d of the record at %d, CONFIG is at %d", v.Number, v.CommittedOffset, at)
				}
				if n := len(c.Commits(0)); known && n != 2 || !known && n != 3 {
					t.Errorf("%d COMMITs", n)
				}
			})
		})
	}
}
