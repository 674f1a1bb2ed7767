package gateway_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node hears only one other holder and a spare member, who may all read a fork. That is no confirmation, neither
// after its start nor later. With two holders it is.
func TestASpareMemberConfirmsNobody(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}, Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		time.Sleep(5 * time.Second)
		holders := c.Nodes[0].Rep.Partitions.Config().Holders[0]
		spare := c.Nodes[slices.IndexFunc(c.Nodes, func(n *core.Node) bool { return !slices.Contains(holders, n.ID) })].ID
		rep := c.Nodes[slices.Index(c.Members(), holders[0])].Rep
		for i, other := range []dsv.NodeID{spare, holders[2], spare} {
			c.AppendBarrier(0)
			for range 25 {
				time.Sleep(time.Second)
				same := &wire.Info{Partitions: rep.Sync.PartitionStatuses()}
				rep.Sync.Observe(map[dsv.NodeID]*wire.Info{holders[1]: same, other: same})
			}
			if rep.Freshness.InSync() == (other == spare) {
				t.Errorf("step %d: whole %v", i, rep.Freshness.InSync())
			}
		}
		rep = c.Nodes[slices.Index(c.Members(), spare)].Rep // nor does it count itself
		said := map[dsv.NodeID]*wire.Info{}
		for _, m := range holders[:3] {
			said[m] = &wire.Info{Partitions: rep.Sync.PartitionStatuses()}
			rep.Sync.Observe(said)
			if rep.Sync.Observe(said); rep.Freshness.InSync() != (len(said) == 3) {
				t.Errorf("the spare member hears %d holders: whole %v", len(said), rep.Freshness.InSync())
			}
		}
	})
}

// A member with another state does not know that if it hears nobody. The node that is asked does, and must not count it.
func TestAMemberWithAnotherStateSavesNothing(t *testing.T) {
	bubble(t, core.Options{Disk: true, Repair: true}, func(t *testing.T, c *core.Cluster) {
		n, odd := c.Nodes[0], c.Nodes[4]
		w, err := n.Put(core.Path("app", "K"), "v")
		c.Must(err)
		c.AppendBarrier(0)
		time.Sleep(time.Second)
		c.CorruptLogRecord("test.log", w.Position.Offset)
		odd.Wipe()
		odd.Start()
		odd.Ready()
		time.Sleep(10 * time.Second)
		var others memberList
		for _, m := range c.Nodes[1:] {
			others = append(others, dsv.MemberStatus{Node: m.ID})
		}
		s, err := gateway.New(n.GatewayConfig(others)).Cluster.Status(ctx, n.Session())
		if c.Must(err); !odd.Rep.Freshness.InSync() || s.Margin != 1 || len(s.Members[1].MustRun) == 0 {
			t.Errorf("it says whole: %v; margin %d; n2 must run: %q", odd.Rep.Freshness.InSync(), s.Margin, s.Members[1].MustRun)
		}
	})
}
