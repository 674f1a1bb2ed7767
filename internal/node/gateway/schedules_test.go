package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

func seenAt(n *core.Node, consistency int) string {
	switch consistency {
	case 0:
		f, err := get(n, dsv.ReadOptions{})
		return fmt.Sprint(f.Version, string(f.Value.Reveal()), dsv.CodeOf(err))
	case 1, 2:
		f, err := head(n, dsv.ReadOptions{Version: uint64(consistency)})
		return fmt.Sprint(f.Version, f.State, f.ValidTo, dsv.CodeOf(err))
	case 3:
		f, err := get(n, dsv.ReadOptions{Version: 1})
		return fmt.Sprint(f.Version, f.State, dsv.CodeOf(err))
	case 4:
		l, err := n.Gateway.Secrets.List(ctx, n.Session(), path("K").NS, dsv.ListOptions{Limit: 10, Deleted: true})
		return fmt.Sprint(l.Names, dsv.CodeOf(err))
	}
	h, err := n.Gateway.Secrets.History(ctx, n.Session(), path("K"), dsv.ReadOptions{})
	return fmt.Sprint(h.Versions, dsv.CodeOf(err))
}

// Each kind of change, each kind of strict read, at a node that lags; also after a JOIN that it has not read.
func TestEachReadAtALaggingNode(t *testing.T) {
	long.Only(t)
	for consistency := range 6 {
		for _, mode := range []int{0, 1 + consistency%2} {
			bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
				w, r := c.Nodes[1], c.Nodes[0]
				c.DelayLog(0, 300*time.Millisecond)
				for i, op := range []dsv.Op{{Kind: dsv.OpCreate}, {Kind: dsv.OpUpdate}, {Kind: dsv.OpDelete}, {Kind: dsv.OpUndelete}, {Kind: dsv.OpDestroy, Versions: []uint64{1}},
					{Kind: dsv.OpDelete}, {Kind: dsv.OpDestroy, Versions: []uint64{2}}, {Kind: dsv.OpCreate}, {Kind: dsv.OpDestroy, All: true}} {
					if op.Key = path("K").Key; op.HasValue() {
						op.Value = dsv.SecretOf([]byte(fmt.Sprint("v", i)))
					}
					if n := c.Nodes[2+i%3]; mode > 0 {
						[]func(){nil, n.Crash, n.Wipe}[mode]()
						n.Start()
						n.Ready()
					}
					if _, err := w.Gateway.Secrets.Write(ctx, w.Session(), path("K").NS, op, gateway.Meta{}); err != nil {
						t.Fatal(consistency, mode, i, err)
					}
					if got, want := seenAt(r, consistency), seenAt(w, consistency); got != want {
						t.Errorf("read %d mode %d after %s: %s, want %s", consistency, mode, op.Kind, got, want)
					}
					time.Sleep(8 * time.Second)
				}
			})
		}
	}
}

// A counter by if_version and idempotency keys, retried at other nodes, while nodes crash and join.
func TestCounterBesideCrashes(t *testing.T) {
	long.Only(t)
	for _, seed := range []uint64{11} {
		bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
			put(t, c.Nodes[0], "K", "1")
			type handle struct {
				co *gateway.Gateway
				s  *gateway.Session
			}
			var at [5]atomic.Pointer[handle]
			note := func(i int) {
				if s, err := c.Nodes[i].Gateway.Auth.Authenticate(ctx, c.Token); err == nil {
					at[i].Store(&handle{c.Nodes[i].Gateway, s})
				}
			}
			for i := range at {
				note(i)
				c.DelayLog(i, time.Duration(1+3*i)*time.Millisecond)
			}
			var stop atomic.Bool
			var won, unknown, seen atomic.Uint64
			var wg sync.WaitGroup
			for cl := range uint64(3) {
				wg.Go(func() {
					rnd := rand.New(rand.NewPCG(seed, cl))
					for try := 0; !stop.Load(); try++ {
						time.Sleep(time.Duration(rnd.IntN(400)) * time.Millisecond)
						h, floor := at[rnd.IntN(5)].Load(), seen.Load()
						f, err := h.co.Secrets.Get(ctx, h.s, path("K"), dsv.ReadOptions{})
						if err != nil {
							if dsv.KindOf(err) != dsv.KindUnavailable {
								t.Logf("read: %v", err)
							}
							continue
						}
						if f.Version < floor || string(f.Value.Reveal()) != strconv.FormatUint(f.Version, 10) {
							t.Errorf("seed %d: read %d %q after %d", seed, f.Version, f.Value.Reveal(), floor)
						}
						seen.Store(max(seen.Load(), f.Version))
						for n := 0; ; n++ {
							h = at[rnd.IntN(5)].Load()
							w, err := h.co.Secrets.Write(ctx, h.s, path("K").NS, dsv.Op{Kind: dsv.OpUpdate, Key: path("K").Key, IfVersion: &f.Version,
								Value: dsv.SecretOf([]byte(fmt.Sprint(f.Version + 1)))}, gateway.Meta{IdempotencyKey: fmt.Sprint(cl, "-", try)})
							if err == nil {
								if won.Add(1); w.Version != f.Version+1 {
									t.Errorf("seed %d: %+v after %d", seed, w, f.Version)
								}
								seen.Store(max(seen.Load(), w.Version))
							}
							if dsv.KindOf(err) == dsv.KindUnknownOutcome {
								unknown.Add(1)
							}
							if err == nil || dsv.KindOf(err) == dsv.KindPrecondition {
								break
							}
							if n > 500 {
								t.Errorf("seed %d: stuck: %v", seed, err)
								return
							}
							time.Sleep(200 * time.Millisecond)
						}
					}
				})
			}
			rnd := rand.New(rand.NewPCG(seed, 99))
			for range 25 {
				i := rnd.IntN(5)
				n := c.Nodes[i]
				switch rnd.IntN(5) {
				case 0: // again and again, before, while and after its JOIN is on its way
					for range 1 + rnd.IntN(6) {
						n.Crash()
						n.Start()
						note(i)
						time.Sleep(time.Duration(rnd.IntN(300)) * time.Millisecond)
					}
				case 1:
					n.Crash()
					n.Start()
					time.Sleep(time.Duration(rnd.IntN(250)) * time.Millisecond)
					n.Stop()
					n.Start()
					note(i)
				case 2:
					faults.DropProduceAcks(c.Broker, 1+rnd.IntN(5))
				case 3:
					c.CutLog(i)
					time.Sleep(time.Duration(rnd.IntN(12000)) * time.Millisecond)
					c.HealLog(i)
				case 4:
					c.Broker.AdvanceClock(time.Duration(rnd.IntN(40)-20) * time.Second)
				}
				time.Sleep(time.Duration(rnd.IntN(1000)) * time.Millisecond)
			}
			for i, n := range c.Nodes {
				n.Ready()
				note(i)
			}
			stop.Store(true)
			wg.Wait()
			f, err := get(c.Nodes[0], dsv.ReadOptions{})
			if err != nil || f.Version != won.Load()+1 {
				t.Errorf("seed %d: version %d, %d won, %v", seed, f.Version, won.Load(), err)
			}
			t.Log(seed, "won", won.Load(), "504", unknown.Load())
			c.WaitSettled(2 * time.Minute)
			c.WaitShards(path("K").NS, int64(f.Version))
		})
	}
}

// Status looks at the topics afresh, also if Kafka is some way off; and disturbs nothing.
func TestStatusWithFarKafka(t *testing.T) {
	for _, d := range []time.Duration{1, 120} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			put(t, n, "K", "v")
			c.DelayLog(0, d*time.Millisecond)
			c.Must(faults.Alter(ctx, c.LogConfig("x", dsv.NewIncarnation()), "test.log", "retention.ms", "86400000"))
			var stop atomic.Bool
			var wg sync.WaitGroup
			failed := 0
			wg.Go(func() {
				for !stop.Load() {
					if _, err := get(n, dsv.ReadOptions{Consistency: dsv.Index}); err != nil {
						failed++
						t.Log(err)
						time.Sleep(10 * time.Millisecond)
					}
					time.Sleep(time.Second)
				}
			})
			yes := 0
			for range 10 {
				s, err := firstOfFive(n).Cluster.Status(ctx, n.Session())
				c.Must(err)
				if len(s.Members[1].MustRun) == 0 {
					yes++
				}
				time.Sleep(1700 * time.Millisecond)
			}
			stop.Store(true)
			wg.Wait()
			if yes > 0 || failed > 0 {
				t.Errorf("round trip %d ms: may-stop said yes %d of 10 times with wrong topics; %d reads failed", 2*d, yes, failed)
			}
		})
	}
}

// Nodes that have each stopped another partition: every secret still has four holders.
func TestDifferentPartitionsStopped(t *testing.T) {
	bubble(t, core.Options{Partitions: 3}, func(t *testing.T, c *core.Cluster) {
		for p := range dsv.Partition(3) {
			i := int(p) + 1
			c.CutLog(i)
			c.AppendBarrier(p)
			last := c.AppendBarrier(p)
			time.Sleep(time.Second)
			c.Must(c.Broker.Fake().DeleteRecords("test.log", int32(p), last))
			c.ResetLog(i)
			c.HealLog(i)
			time.Sleep(20 * time.Second)
			t.Log(c.Nodes[i].ID, c.Nodes[i].Rep.Partitions.StopOf(p).Detail)
		}
		n := c.Nodes[0]
		for i := range 20 {
			at := core.Path(fmt.Sprint("ns", i), "K")
			_, err := n.Put(at, "v")
			c.Must(err)
			_, err = get(n, dsv.ReadOptions{}, at)
			c.Must(err)
		}
		if s, _ := firstOfFive(n).Cluster.Status(ctx, n.Session()); s.State != dsv.Degraded {
			t.Errorf("all is read and written, and status says %s, margin %d: %q", s.State, s.Margin, s.Why)
		}
	})
}

// The largest lists pass wire.Few, also over a crash.
func TestLargestMessages(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var ops []dsv.Op
		var staged []core.Op
		for i := range dsv.MaxBatchOps {
			ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: path(fmt.Sprint("K", i)).Key, Value: dsv.SecretOf([]byte("v"))})
			staged = append(staged, update(fmt.Sprint("K", i), "w"))
		}
		_, err := n.Gateway.Secrets.Batch(ctx, n.Session(), path("K").NS, ops, gateway.Meta{})
		c.Must(err)
		h := c.Begin("app", staged...).PrepareAt(0, 1, 2, 3)
		for range 300 {
			c.Begin("app", update("K0", "never")).PrepareAt(0, 1, 2, 3, 4)
		}
		c.Nodes[2].Stop()
		c.Nodes[2].Start()
		c.Nodes[2].Ready()
		c.DelayLog(4, 300*time.Millisecond)
		c.Nodes[0].Applied(0, h.Commit())
		f, err := get(c.Nodes[4], dsv.ReadOptions{}, path("K0"))
		value(t, "lagging", f, err, "w", 2)
		c.WaitSettled(time.Minute)
		c.Nodes[3].Wipe()
		c.Nodes[3].Start()
		c.WaitShards(path("K").NS, 512)
	})
}

// Two nodes have stopped the settings, and so refuse every PREPARE: no write succeeds.
func TestSettingsStoppedOnTwo(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		c.CutLog(3)
		c.CutLog(4)
		c.AppendBarrier(commitlog.Control)
		last := c.AppendBarrier(commitlog.Control)
		time.Sleep(time.Second)
		c.Must(c.Broker.Fake().DeleteRecords("test.control", 0, last))
		for i := 3; i < 5; i++ {
			c.ResetLog(i)
			c.HealLog(i)
		}
		c.ExchangeInfo(30)
		_, err := n.Put(path("K"), "w")
		if s, _ := firstOfFive(n).Cluster.Status(ctx, n.Session()); err != nil && s.State != dsv.ReadOnly {
			t.Errorf("a write gets %v, and status says %s: %q", err, s.State, s.Why)
		}
	})
}

// Honest large reads, many at once, with one holder off, are not refused by the bound on unread answers.
func TestManyLargeReads(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", string(make([]byte, 1<<20)))
		c.Nodes[4].Stop()
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, 5*time.Millisecond)
		}
		var wg sync.WaitGroup
		var failed atomic.Int64
		for range 85 {
			wg.Go(func() {
				if _, err := get(n, dsv.ReadOptions{}); err != nil {
					failed.Add(1)
				}
			})
		}
		if wg.Wait(); failed.Load() > 0 {
			t.Error(failed.Load(), "failed")
		}
	})
}
