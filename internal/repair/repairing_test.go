package repair_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAHolderIsRepairingWhileAShardIsDue(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		expect := func(when string, missing int64, repairing bool) {
			t.Helper()
			if info := n.Rep.Inspector.Info(); info.MissingShards != missing || info.Repairing != repairing {
				t.Errorf("%s: %d missing shards, repairing %v", when, info.MissingShards, info.Repairing)
			}
		}
		miss := func(key string) {
			n.Applied(0, c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: key, Value: "v"}).PrepareAt(0, 1, 2, 3).Commit())
		}
		settle(c)
		miss("A")
		expect("while the shard may be on its way", 1, false)
		settle(c)
		expect("when it is due", 1, true)
		n.Stop()
		n.Start()
		n.Ready()
		settle(c)
		expect("after a restart", 1, true)
		get(t, n, "A", "v", 1)
		settle(c)
		expect("after its repair", 0, false)

		miss("B")
		expect("while the next may be on its way", 1, false)
		settle(c)
		lose(c, versionSet(c, "B", 1), 0, 1)
		n.Repair.Start()
		time.Sleep(10 * time.Second)
		expect("when its repair is postponed", 1, false)
	})
}

// claimRepairing has the holder that the first node asks last report that it is repairing.
func claimRepairing(c *core.Cluster) {
	c.Nodes[asked(c, 5)[4]].Describe.Set(func(info *wire.Info) {
		info.Repairing = true
		info.InSync = false
	})
	c.ExchangeInfo(1)
}

func TestAFalseReportDelaysNoRead(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		claimRepairing(c)
		requests := countRequests(c, time.Second)
		for range 15 {
			began := time.Now()
			get(t, c.Nodes[0], "K", "v", 1)
			if d := time.Since(began); d > 10*time.Millisecond {
				t.Errorf("the read took %v", d)
			}
			time.Sleep(time.Second)
		}
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests for one version in 15 seconds, want 2", n)
		}
	})
}

func TestRequestsToAHolderAreBounded(t *testing.T) {
	const inFlight, queued, delay = 4, 1024, 20 * time.Millisecond
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		claimRepairing(c)
		requests := countRequests(c, delay)
		v, _ := c.Newest(0, path("K"))
		for i := range 2 * queued {
			v.Path = path(fmt.Sprint("K", i))
			c.Nodes[0].Repair.Observe(ctx, repair.ReadResult{Version: &v})
		}
		time.Sleep(delay / 2)
		if n := requests.Load(); n != inFlight {
			t.Errorf("%d requests are in flight", n)
		}
		time.Sleep(queued * delay)
		if n := requests.Load(); n < queued || n > queued+inFlight {
			t.Errorf("%d requests were sent", n)
		}
	})
}

func TestAShardThatAllAskForIsRepairedOnce(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		loseKnowingly(c, 4, []string{"K"}, 1)
		c.ExchangeInfo(1)
		delayHelp(c)
		for _, n := range c.Nodes {
			get(t, n, "K", "v", 1)
		}
		settle(c)
		if n := repairCount(c); n != 1 {
			t.Errorf("%d repairs", n)
		}
	})
}
