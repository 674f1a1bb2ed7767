package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

func stateOfFirst(c *core.Cluster) dsv.Status {
	s, err := firstOfFive(c.Nodes[0]).Cluster.Status(ctx, c.Nodes[0].Session())
	c.Must(err)
	return s
}

// n5 is off during a write. Then n2 dies, and n3 dies too or loses its disk. Two shards answer, and the third is on
// the disk of n2: status must not say that the cluster can do without it.
func TestMissingShardsCountInTheMargin(t *testing.T) {
	long.Only(t)
	for _, wiped := range []bool{true, false} {
		bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
			for i := range 4 {
				if i == 3 {
					time.Sleep(5 * time.Second)
					c.Nodes[4].Stop()
				}
				c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(core.Path("app", fmt.Sprint("K", i)), "v"); return err })
			}
			time.Sleep(5 * time.Second)
			c.Nodes[1].Stop()
			if c.Nodes[2].Wipe(); wiped {
				c.Nodes[2].Start()
			}
			c.Nodes[4].Start()
			for _, n := range c.Nodes {
				if n.Rep != nil {
					n.Describe.Set(func(i *wire.Info) { i.Unreadable = n.Repair.Unreadable() })
				}
			}
			time.Sleep(time.Minute)
			if s := stateOfFirst(c); s.State != dsv.Unavailable || s.Margin != -1 {
				t.Errorf("wiped %v: %s, margin %d, %q", wiped, s.State, s.Margin, s.Why)
			}
			c.Nodes[1].Start()
			time.Sleep(2 * time.Minute)
			if s := stateOfFirst(c); s.State == dsv.Unavailable || s.Margin < 1 || len(s.Alarms) > 0 {
				t.Errorf("wiped %v, with n2 back: %s, margin %d, %q", wiped, s.State, s.Margin, s.Why)
			}
		})
	}
}

// Kafka has lost records that all nodes had read, so they refuse that partition.
func TestALogCutShortIsUnavailable(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		c.RollBackLog(func() {
			c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(core.Path("app", "K"), "v"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(time.Minute)
		if s := stateOfFirst(c); s.State != dsv.Unavailable || !advisesRebuild(s) {
			t.Errorf("%s, margin %d, %q", s.State, s.Margin, s.Why)
		}
	})
}

func unavailableIfUnreadable(t *testing.T, c *core.Cluster, k dsv.Path, at int) {
	readable := false
	for _, n := range c.Nodes {
		if n.Rep != nil {
			_, err := n.Gateway.Secrets.Get(ctx, n.Session(), k, dsv.ReadOptions{})
			readable = readable || err == nil
		}
	}
	n, others := c.Nodes[at], memberList{}
	for _, o := range c.Nodes {
		if o != n {
			others = append(others, dsv.MemberStatus{Node: o.ID})
		}
	}
	s, err := gateway.New(n.GatewayConfig(others)).Cluster.Status(ctx, n.Session())
	c.Must(err)
	if readable == (s.State == dsv.Unavailable) {
		t.Errorf("readable %v; status says %s, margin %d, %q, alarms %q", readable, s.State, s.Margin, s.Why, s.Alarms)
	}
}

// n3 missed a write. Kafka then loses a record that only n4 and n5 have read: they help no more.
func TestStatusOfStoppedNodesAndAMissingShard(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Disk: true, Repair: true}, func(t *testing.T, c *core.Cluster) {
		k := core.Path("app", "K")
		for _, key := range []string{"A", "B", "C"} {
			_, err := c.Nodes[0].Put(core.Path("app", key), "v")
			c.Must(err)
		}
		time.Sleep(time.Second)
		c.Nodes[2].Stop()
		c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(k, "v"); return err })
		time.Sleep(5 * time.Second)
		c.CutLog(0)
		c.CutLog(1)
		c.RollBackLog(func() { c.AppendBarrier(0); c.AppendBarrier(0); time.Sleep(time.Second) })
		time.Sleep(10 * time.Second)
		for i := range 2 {
			c.ResetLog(i)
			c.HealLog(i)
		}
		c.Nodes[2].Start()
		c.ExchangeInfo(120)
		unavailableIfUnreadable(t, c, k, 0)
	})
}

// n1 is outvoted, and gives no shards. Then two others are off.
func TestStatusOfAnOutvotedNode(t *testing.T) {
	bubble(t, core.Options{Disk: true, Repair: true}, func(t *testing.T, c *core.Cluster) {
		k := core.Path("app", "K")
		_, err := c.Nodes[0].Put(k, "v")
		c.Must(err)
		time.Sleep(time.Second)
		for i := 1; i < 5; i++ {
			c.CutLog(i)
			c.ResetLog(i)
		}
		w, err := c.Nodes[0].Put(core.Path("app", "OTHER"), "v")
		c.Must(err)
		c.CorruptLogRecord("test.log", w.Position.Offset)
		for i := 1; i < 5; i++ {
			c.HealLog(i)
		}
		time.Sleep(40 * time.Second)
		c.ExchangeInfo(3)
		c.Nodes[3].Stop()
		c.Nodes[4].Stop()
		c.ExchangeInfo(20)
		unavailableIfUnreadable(t, c, k, 1)
	})
}

// A node that starts refuses topics with a wrong setting. So none may stop, from the moment of the change until it is undone.
func TestNoNodeMayStopBesideWrongTopics(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for _, retention := range []string{"1000000000", "-1"} {
			c.Must(faults.Alter(t.Context(), c.LogConfig("10.0.2.1", dsv.Incarnation{1}), "test.log", "retention.ms", retention))
			s := stateOfFirst(c)
			if why := fmt.Sprint(s.Members[3].MustRun); strings.Contains(why, "retention.ms") != (retention != "-1") || len(s.Alarms) != len(s.Members[3].MustRun) {
				t.Errorf("with retention.ms=%s: %s, %q", retention, why, s.Alarms)
			}
		}
	})
}
