package gateway_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// One bit of an old revocation is changed on the broker's disk. A node with an empty disk misses the
// revocation, and learns from the others that its settings are wrong.
func TestSpoiledRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true, Repair: true})
		text, id := c.Grant("gone", auth.Read, "")
		at := c.Append(commitlog.Control, c.Signed(auth.Revocation(id)))
		c.Grant("later", auth.Read, "x")
		time.Sleep(time.Second)
		c.CorruptLogRecord("control", at)
		n := c.Nodes[0]
		n.Wipe()
		n.Start()
		n.Ready()
		if !n.Rep.Partitions.Tokens().Has(id) {
			t.Fatal("the revocation was not spoiled")
		}
		c.ExchangeInfo(3)
		if _, err := n.Gateway.Auth.Authenticate(ctx, text); dsv.CodeOf(err) != dsv.CodeLogDiverged || n.Rep.Freshness.InSync() {
			t.Errorf("the revoked token gets %v, or the node counts as whole", err)
		}
		c.Must(c.Nodes[1].Rep.Health.Check(health.LogDamaged)) // one node contradicts nobody
	})
}

// A node reaches the others but not Kafka. It sees no missing shard, yet it lacks shards and soon takes no writes.
func TestNodeWithoutLogSavesNothing(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var others memberList
		for _, m := range c.Nodes[1:] {
			others = append(others, dsv.MemberStatus{Node: m.ID})
		}
		gw := gateway.New(n.GatewayConfig(others))
		is := func(state string, margin int) {
			t.Helper()
			c.Eventually(time.Minute, func() error {
				c.ExchangeInfo(1)
				s, err := gw.Cluster.Status(ctx, n.Session())
				if mayStop := len(s.Members[1].MustRun) == 0; s.State != state || s.Margin != margin || mayStop != (state == dsv.Healthy) {
					return fmt.Errorf("%s, margin %d, %q, n2 may stop: %v", s.State, s.Margin, s.Why, mayStop)
				}
				return err
			})
		}
		is(dsv.Healthy, 2)
		c.NoPulls.Store(true)
		c.CutLog(4)
		is(dsv.Degraded, 2)
		_, err := n.Put(core.Path("app", "K"), "v")
		c.Must(err)
		is(dsv.Degraded, 1)
		c.ResetLog(4)
		c.HealLog(4)
		is(dsv.Healthy, 2)
	})
}

// The broker spoils a write for a node with an empty disk, and shows it records that the others do not
// get, so that the heads never meet. The node must not count as in sync.
func TestSpoiledAndPadded(t *testing.T) {
	for _, pad := range []int{1, 300} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{Disk: true, Repair: true})
			n := c.Nodes[0]
			w, err := n.Put(core.Path("app", "K"), "v")
			c.Must(err)
			c.AppendBarrier(0)
			time.Sleep(time.Second)
			c.CorruptLogRecord("test.log", w.Position.Offset)
			n.Wipe()
			n.Start()
			n.Ready()
			time.Sleep(10 * time.Second)
			for i := 1; i < 5; i++ {
				c.CutLog(i)
			}
			for range pad {
				c.AppendBarrier(0)
			}
			if c.ExchangeInfo(1); n.Rep.Freshness.InSync() || pad == 1 && n.Rep.Partitions.StopOf(0).Reason != state.Outvoted || !c.Nodes[1].Rep.Freshness.InSync() {
				t.Errorf("%d more records: whole %v, outvoted %v; another node is whole: %v", pad, n.Rep.Freshness.InSync(), n.Rep.Partitions.StopOf(0).Reason == state.Outvoted, c.Nodes[1].Rep.Freshness.InSync())
			}
		})
	}
}

// A node that was cut off gets no grace when it hears that others are ahead.
func TestNotCurrentRightAfterHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 5, Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Repair: true})
		n := c.Nodes[0]
		_, err := n.Put(core.Path("app", "A"), "v")
		c.Must(err)
		c.ExchangeInfo(3)
		c.CutLog(0)
		for i := 1; i < 5; i++ {
			c.Cut(0, i)
		}
		_, err = c.Nodes[1].Put(core.Path("app", "K"), "v")
		c.Must(err)
		time.Sleep(time.Minute)
		n.Rep.Sync.Observe(nil)
		for i := 1; i < 5; i++ {
			c.Heal(0, i)
		}
		for s := range 15 {
			c.ExchangeInfo(1)
			if _, has := c.Newest(0, core.Path("app", "K")); !has && n.Rep.Freshness.Current() && n.Rep.Freshness.InSync() {
				t.Errorf("second %d: current and whole without K", s)
			}
		}
	})
}

// The broker also spoils the old JOINs, so that the empty disk takes itself for the first one of its node. It must not
// count as in sync for a moment, nor after a restart: dsvctl keys rotate would delete the old store then.
func TestASpoiledLogWithoutTheOldJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true, Repair: true, Partitions: 2})
		n, path := c.Nodes[0], core.Path("app", "K")
		for i := 0; n.Rep.Partitions.PartitionOf(path.NS) == 0; i++ { // by that one the others let its store in
			path = core.Path(fmt.Sprint("app", i), "K")
		}
		w, err := n.Put(path, "v")
		c.Must(err)
		time.Sleep(time.Second)
		for at := range w.Position.Offset {
			c.CorruptLogRecord("test.log-1", at+1)
		}
		n.Wipe()
		n.Start()
		n.Ready()
		for i := 1; i < 5; i++ {
			c.CutLog(i)
		}
		for range 300 { // so that the heads never meet
			c.AppendBarrier(1)
		}
		for range 2 {
			for range 12 {
				if c.ExchangeInfo(1); n.Rep.Freshness.InSync() {
					t.Fatal("it counts as whole, and has no shard")
				}
			}
			n.Stop()
			n.Start()
			n.Ready()
		}
	})
}

// Two of four nodes fill empty disks from the same spoiled log. That they agree makes neither in sync. And where they
// hear only each other, an old store must stay.
func TestNewStoresDoNotConfirmEachOther(t *testing.T) {
	long.Only(t)
	for _, apart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{Disk: true, Repair: true, Nodes: 4, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}})
			n := c.Nodes[0]
			w, err := n.Put(core.Path("app", "K"), "v")
			c.Must(err)
			if c.ExchangeInfo(2); !n.Rep.Sync.Confirmed() {
				t.Error("a healthy node is not confirmed")
			}
			c.CorruptLogRecord("test.log", w.Position.Offset)
			for _, fresh := range c.Nodes[:2] {
				fresh.Wipe()
				fresh.Start()
				fresh.Ready()
			}
			time.Sleep(10 * time.Second)
			for good := 2; good < 4; good++ {
				if c.CutLog(good); apart {
					c.Cut(0, good)
				}
			}
			for range 300 { // so that the heads never meet
				c.AppendBarrier(0)
			}
			if c.ExchangeInfo(3); !apart && n.Rep.Freshness.InSync() || n.Rep.Sync.Confirmed() {
				t.Errorf("apart %v: it has no shard, and is whole %v, confirmed %v", apart, n.Rep.Freshness.InSync(), n.Rep.Sync.Confirmed())
			}
		})
	}
}

// Two of four nodes are cut from Kafka, and still answer. The other two were confirmed before, and stay in sync.
func TestNodesThatLagLeaveTheOthersInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Repair: true, Nodes: 4, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}})
		c.ExchangeInfo(3)
		c.NoPulls.Store(true)
		c.CutLog(2)
		c.CutLog(3)
		for range 30 {
			c.AppendBarrier(0)
			c.ExchangeInfo(1)
		}
		if !c.Nodes[0].Rep.Freshness.InSync() || c.Nodes[3].Rep.Freshness.InSync() {
			t.Errorf("whole: the first node %v, one that lags %v", c.Nodes[0].Rep.Freshness.InSync(), c.Nodes[3].Rep.Freshness.InSync())
		}
	})
}
