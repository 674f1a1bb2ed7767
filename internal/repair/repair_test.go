package repair_test

import (
	"bytes"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

var reads = flag.Int("reads", 2000, "reads of a healthy cluster")

// A latest read with only k good shards left waits until one more is good. All missing ones are repaired to the very
// same bytes, without a record in the log.
func TestReadRepair(t *testing.T) {
	for name, spoil := range map[string]func(store.Txn, []byte) error{
		"missing": func(tx store.Txn, row []byte) error { _, err := tx.Delete(row); return err },
		"damaged": func(tx store.Txn, row []byte) error { return tx.Put(row, []byte("rubbish")) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				put(t, c.Nodes[0], "K", "v")
				settle(c)
				before, at := shards(c, "K", 1), c.Nodes[0].Rep.Partitions.Applied(0)
				for _, i := range asked(c, 2) {
					change(c, i, func(tx store.Txn) error { return spoil(tx, versionSet(c, "K", 1).AppendBinary([]byte("rs"))) })
				}
				get(t, c.Nodes[0], "K", "v", 1)
				if repairCount(c) == 0 {
					t.Error("the read did not wait")
				}
				all(t, c, 1)
				awaitRepaired(c, "K", before)
				settle(c) // A repair is counted after its shard is stored.
				if n := repairCount(c); n != 2 {
					t.Errorf("%d shards were made again, not 2", n)
				}
				if now := c.Nodes[0].Rep.Partitions.Applied(0); now != at {
					t.Errorf("%d records in the log", now-at)
				}
			})
		})
	}
}

// asked are the first nodes that a read of the first node asks: itself, and others by rank.
func asked(c *core.Cluster, count int) []int {
	nodes := []int{0}
	for _, h := range c.Config().HoldersOf(path("K").NS) {
		if i := slices.IndexFunc(c.Nodes, func(n *core.Node) bool { return n.ID == h }); i > 0 {
			nodes = append(nodes, i)
		}
	}
	return nodes[:count]
}

// One missing shard of five is repaired in the background, after the read.
func TestReadDoesNotWait(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		disk := c.Nodes[0].FillableDisk()
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		lose(c, versionSet(c, "K", 1), 0)
		disk.Low.Store(true)
		began := time.Now()
		get(t, c.Nodes[0], "K", "v", 1)
		if d := time.Since(began); d > 10*time.Millisecond {
			t.Errorf("the read took %v", d)
		}
		time.Sleep(2 * time.Second) // A request that has failed is not repeated at once.
		disk.Low.Store(false)
		get(t, c.Nodes[0], "K", "v", 1)
		time.Sleep(time.Second)
		all(t, c, 1)
	})
}

// A shard that opens and does not fit its digest is lost, too.
func TestWrongShardIsRepaired(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		put(t, c.Nodes[0], "OTHER", "v")
		settle(c)
		before := shards(c, "K", 1)
		n := c.Nodes[0]
		wrong := bytes.Clone(before[n.Rank(path("K").NS)])
		wrong[len(wrong)-1] ^= 1
		v, _ := c.Version(0, path("K"), 1)
		c.Must(n.Rep.Shards.StoreRepaired(ctx, []replica.Repaired{{ShardRef: state.ShardRef{Path: v.Path, Version: v.Number, Set: v.ShareSet}, Shard: wrong}}))
		lose(c, v.ShareSet, asked(c, 2)[1])
		get(t, c.Nodes[0], "K", "v", 1)
		awaitRepaired(c, "K", before)
	})
}

// What is no reason to hurry: an explicit version or instant. What is no reason to do anything:
// silence, and a healthy cluster.
func TestNoReasonToRepair(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "OLD", "one")
		at := time.Now()
		time.Sleep(time.Second)
		put(t, c.Nodes[0], "OLD", "two")
		settle(c)
		lose(c, versionSet(c, "OLD", 1), 1, 2)
		for _, q := range []dsv.ReadOptions{{Version: 1}, {At: at}} {
			f, err := c.Nodes[0].Gateway.Secrets.Get(ctx, c.Nodes[0].Session(), path("OLD"), q)
			if err != nil || string(f.Value.Reveal()) != "one" {
				t.Errorf("%q, %v", f.Value.Reveal(), err)
			}
		}
		time.Sleep(time.Second)
		if n := repairCount(c); n != 0 {
			t.Errorf("%d repairs after reads of an old version", n)
		}
	})
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		for i := range 10 {
			put(t, c.Nodes[i%5], fmt.Sprint("K", i), "v")
		}
		settle(c)
		late, records := repairCount(c), c.Nodes[0].Rep.Partitions.Applied(0)
		ask := func(nodes int) {
			var wg sync.WaitGroup
			for w := range 8 {
				wg.Go(func() {
					for i := range *reads / 16 {
						n := c.Nodes[(w+i)%nodes]
						if _, err := n.Gateway.Secrets.Get(ctx, n.Session(), path(fmt.Sprint("K", i%10)), dsv.ReadOptions{}); err != nil {
							t.Errorf("%v", err)
							return
						}
						if i%50 == 0 {
							time.Sleep(100 * time.Millisecond)
						}
					}
				})
			}
			wg.Wait()
		}
		ask(5)
		c.Nodes[4].Stop()
		ask(4)
		if n := c.Nodes[0].Rep.Partitions.Applied(0) - records; n != 0 {
			t.Errorf("%d records for reads of a healthy cluster", n)
		}
		for _, n := range c.Nodes[:4] {
			late -= n.Repair.Done.Load()
		}
		if late < 0 {
			t.Errorf("%d repairs", -late)
		}
	})
}

// versionSet is the share set of a version as the first node knows it.
func versionSet(c *core.Cluster, key string, n uint64) dsv.ShareSet {
	v, ok := c.Version(0, path(key), n)
	if !ok {
		c.T.Fatalf("%s has no version %d", key, n)
	}
	return v.ShareSet
}

// A destroy beside a repair: nothing of the secret comes back.
func TestRepairBesideDestroy(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		for round := range 8 {
			key := fmt.Sprint("K", round)
			put(t, c.Nodes[0], key, "v")
			settle(c)
			lose(c, versionSet(c, key, 1), 3, 4)
			var wg sync.WaitGroup
			for _, i := range []int{0, 1, 3} {
				wg.Go(func() {
					n := c.Nodes[i]
					if f, err := n.Gateway.Secrets.Get(ctx, n.Session(), path(key), dsv.ReadOptions{}); err == nil && string(f.Value.Reveal()) != "v" {
						t.Errorf("%q", f.Value.Reveal())
					}
				})
			}
			wg.Go(func() {
				time.Sleep(time.Duration(round) * time.Millisecond / 4)
				n := c.Nodes[2]
				if _, err := n.Gateway.Secrets.Write(ctx, n.Session(), path(key).NS, dsv.Op{Kind: dsv.OpDestroy, Key: path(key).Key, All: true}, gateway.Meta{}); err != nil {
					t.Errorf("destroy: %v", err)
				}
			})
			wg.Wait()
		}
		time.Sleep(5 * time.Second)
		all(t, c, 0)
	})
}

// What too few others have is left alone for a day, and the rest is repaired beside it.
func TestWhatIsLostForGood(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "A", "v")
		put(t, c.Nodes[0], "B", "v")
		settle(c)
		good := shards(c, "A", 1)
		lose(c, versionSet(c, "A", 1), 0, 1, 2) // 2 of 5 left
		lose(c, versionSet(c, "B", 1), 0)
		for _, key := range []string{"A", "B"} { // whoever reads sees it
			_, _ = c.Nodes[0].Gateway.Secrets.Get(ctx, c.Nodes[0].Session(), path(key), dsv.ReadOptions{})
		}
		time.Sleep(time.Minute)
		if st := c.Nodes[0].Rep.Inspector.Stats(); st.Missing != 1 {
			t.Errorf("%d missing shards", st.Missing)
		}
		if n := c.Nodes[0].Repair.Unreadable(); n != 1 {
			t.Errorf("%d versions count as unreadable", n)
		}
		asked := c.PeerRequests.Load()
		time.Sleep(10 * time.Minute)
		if n := c.PeerRequests.Load() - asked; n > 10 {
			t.Errorf("%d questions in ten minutes", n)
		}
		get(t, c.Nodes[0], "B", "v", 1)
		if _, err := c.Nodes[0].Gateway.Secrets.Get(ctx, c.Nodes[0].Session(), path("A"), dsv.ReadOptions{}); dsv.CodeOf(err) != dsv.CodeNotEnoughShards {
			t.Errorf("%v", err)
		}
		v, _ := c.Version(0, path("A"), 1) // an old disk is found
		c.Must(c.Nodes[1].Rep.Shards.StoreRepaired(ctx, []replica.Repaired{{ShardRef: state.ShardRef{Path: v.Path, Version: v.Number, Set: v.ShareSet}, Shard: good[c.Nodes[1].Rank(path("A").NS)]}}))
		for _, n := range c.Nodes[:3] {
			missing, _, err := n.Rep.Repairs.Missing(0, nil, 10)
			c.Must(err)
			for _, h := range missing {
				if wait := time.Until(h.Due); wait < 23*time.Hour || wait > 24*time.Hour {
					t.Errorf("%s asks again in %v", n.ID, wait)
				}
				c.Must(n.Rep.Repairs.Postpone(ctx, 0, h))
			}
		}
		all(t, c, 2)
		time.Sleep(time.Minute)
		if n := c.Nodes[0].Repair.Unreadable(); n != 0 {
			t.Errorf("%d versions still count as unreadable", n)
		}
	})
}

// One holder that gives wrong parts delays one repair and is named. The next one begins with others.
func TestLyingHelper(t *testing.T) {
	for at := 1; at <= 3; at++ {
		liar := 0
		var log bytes.Buffer
		bubble(t, core.Options{Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
			put(t, c.Nodes[0], "K", "v")
			settle(c)
			liar = asked(c, 4)[at]
			c.Nodes[liar].AlterResponse.Set(func(kind byte, answer []byte) []byte {
				if kind != 5 { // Help
					return answer
				}
				m := new(wire.RepairResponse)
				if err := wire.Unmarshal(answer, m, 1); err != nil {
					t.Errorf("%v", err)
				}
				m.Parts[0].Part[0] ^= 1
				return wire.Marshal(m)
			})
			for range 2 {
				lose(c, versionSet(c, "K", 1), 0)
				c.Must(c.Nodes[0].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
				time.Sleep(5 * time.Second)
				all(t, c, 1)
			}
		})
		if want := fmt.Sprintf("wrong part of a lost shard\" holder=n%d", liar+1); strings.Count(log.String(), "wrong part") != 1 || !strings.Contains(log.String(), want) {
			t.Errorf("n%d lies: the log says\n%s", liar+1, log.String())
		}
	}
}

// Four of nine holders have lost the same version at once. Each finds those who have theirs.
func TestManyHolders(t *testing.T) {
	bubble(t, core.Options{Nodes: 9, Quorum: dsv.Quorum{K: 4, N: 9, W: 6}, Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		for i, n := range c.Nodes {
			if n.Rank(path("K").NS) < 4 {
				lose(c, versionSet(c, "K", 1), i)
				c.Must(n.Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
			}
		}
		all(t, c, 1)
	})
}

// A holder that answers all but this request does not keep others from their shards.
func TestSilentHelper(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		c.Nodes[asked(c, 2)[1]].AlterResponse.Set(func(kind byte, answer []byte) []byte {
			if kind == 5 { // Help
				time.Sleep(time.Minute)
			}
			return answer
		})
		for _, limit := range []time.Duration{time.Minute, 2 * time.Second} { // once it is known, it costs no time
			lose(c, versionSet(c, "K", 1), 0)
			c.Must(c.Nodes[0].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
			began := time.Now()
			all(t, c, 1)
			if d := time.Since(began); d > limit {
				t.Errorf("it took %v", d)
			}
		}
		time.Sleep(time.Minute) // until it has answered
	})
}
