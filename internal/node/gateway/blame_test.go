package gateway_test

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// These tests hold that a node blames nobody who is not at fault, does not bury its log, and bounds the work for a caller.

// A watch whose time is over at a node that is behind gets no 429.
func TestWatchAtALateNode(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		busy := 0
		for i := range 20 {
			c.DelayLog(1, 0)
			time.Sleep(6 * time.Second)
			c.CutLog(1)
			w := put(t, c.Nodes[0], "K", strings.Repeat("v", i+1))
			time.AfterFunc(2500*time.Millisecond, func() { c.HealLog(1) })
			n := c.Nodes[1]
			if _, err := n.Gateway.Watches.Changes(ctx, n.Session(), path("K").NS, "", &w.Position); dsv.KindOf(err) == dsv.KindTooMany {
				busy++
			}
		}
		if busy > 0 {
			t.Errorf("%d of 20 were told that their token keeps the node too busy", busy)
		}
	})
}

type sharedBuffer struct {
	sync.Mutex
	b bytes.Buffer
}

func (b *sharedBuffer) Write(p []byte) (int, error) { b.Lock(); defer b.Unlock(); return b.b.Write(p) }

// A repair that is postponed for ten minutes, since a holder has no store, is not tried each second.
func TestPostponedRepair(t *testing.T) {
	long.Only(t)
	log := new(sharedBuffer)
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Repair: true, Log: log}, func(t *testing.T, c *core.Cluster) {
		c.Nodes[4].Stop()
		put(t, c.Nodes[0], "K", "v")
		c.Nodes[1].Wipe()
		next, _, err := c.ConfigWithMember(c.Nodes[5]).AssignLearners("n2", "n6")
		c.Must(err)
		c.ActivateConfig(next.RemoveMember("n2"), 0, commitlog.Control)
		c.Nodes[2].Wipe()
		c.Nodes[2].Start()
		c.Nodes[4].Start()
		time.Sleep(time.Minute)
		for range 7 * 60 / 5 {
			if time.Sleep(5 * time.Second); c.Nodes[2].Repair.Unreadable() == 0 {
				t.Fatal("the version does not count as unreadable")
			}
		}
		log.Lock()
		if n := strings.Count(log.b.String(), "again_in=10m"); n > 2 {
			t.Errorf("two missing shards, %d error lines in eight minutes that each say again_in=10m", n)
		}
		log.Unlock()
		for range 3 * 60 {
			if time.Sleep(time.Second); c.Nodes[2].Repair.Unreadable() == 0 {
				t.Fatal("the version does not count as unreadable while it is tried again")
			}
		}
	})
}

// Where the time is not enough for all versions, the newest are asked for, and the oldest say that they are not.
func TestShardsOfALongHistory(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i := range 100 {
			put(t, n, "K", strings.Repeat("v", i+1))
		}
		c.WaitShards(path("K").NS, 100)
		c.Net.DelayBoth(n.Host, c.Nodes[4].Host, 30*time.Millisecond)
		got, err := n.Gateway.Secrets.Shards(ctx, n.Session(), path("K"))
		c.Must(err)
		if oldest, newest := got.Versions[0], got.Versions[99]; oldest.Holders[0].State != "not-asked" || newest.Holders[4].State != "good" || newest.Version != 100 {
			t.Errorf("%+v, %+v", oldest, newest)
		}
	})
}

// Holders decrypt a whole shard for each question about it, so these count in the caller's share.
func TestQueriesAboutShardsTakeAShare(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", strings.Repeat("v", dsv.MaxValue))
		c.WaitShards(path("K").NS, 1)
		c.Net.DelayBoth(n.Host, c.Nodes[4].Host, 100*time.Millisecond)
		began := time.Now()
		var wg sync.WaitGroup
		for range 60 { // 20 fit
			wg.Go(func() { _, _ = n.Gateway.Secrets.Shards(ctx, n.Session(), path("K")) })
		}
		if wg.Wait(); time.Since(began) < 600*time.Millisecond {
			t.Errorf("all were asked within %v", time.Since(began))
		}
	})
}
