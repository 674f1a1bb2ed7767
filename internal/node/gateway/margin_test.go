package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// memberList is a Probe that knows the members and nothing else.
type memberList []dsv.MemberStatus

func (m memberList) Members() []dsv.MemberStatus   { return append(memberList(nil), m...) }
func (memberList) Keepers() []dsv.KeeperStatus     { return nil }
func (memberList) Certificates() []dsv.Certificate { return nil }
func (memberList) MissingKeepers() int             { return 0 }
func (memberList) LastInfo(dsv.NodeID) *wire.Info  { return nil }

func (memberList) Backups(map[dsv.NodeID]*wire.Info) status.Backups { return status.Backups{} }

func (memberList) Placement() (placement.Zones, dsv.KeeperSet) { return nil, dsv.KeeperSet{} }
func (memberList) Findings() []*health.Finding                 { return nil }
func (memberList) Copy(dsv.NodeID) divergence.Copy             { return divergence.Copy{} }
func (memberList) StartState(dsv.NodeID) status.StartState     { return status.StartState{} }
func (memberList) Self() dsv.MemberStatus                      { return dsv.MemberStatus{} }

// firstOfFive returns a gateway of n1 that knows of n2 to n5.
func firstOfFive(n *core.Node) *gateway.Gateway {
	return gateway.New(n.GatewayConfig(memberList{{Node: "n2"}, {Node: "n3"}, {Node: "n4"}, {Node: "n5"}}))
}

// With more members than n, all that are away may hold the same secret: status
// must not promise that more can be lost than that secret bears.
func TestMarginWithMoreMembersThanHolders(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, Partitions: 6, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var others memberList
		for _, m := range c.Nodes[1:] {
			others = append(others, dsv.MemberStatus{Node: m.ID})
		}
		gw := gateway.New(n.GatewayConfig(others))
		for down, want := range []string{dsv.Healthy, dsv.Degraded, dsv.ReadOnly, dsv.Unavailable} {
			if down > 0 {
				gone := c.Nodes[len(c.Nodes)-down]
				id := gone.ID
				gone.Stop()
				c.Eventually(time.Minute, func() error {
					if n.Peers.Reachable(id) {
						return dsv.Invalid("node", "is still connected")
					}
					return nil
				})
			}
			s, err := gw.Cluster.Status(ctx, n.Session())
			if err != nil || s.Reachable != 6-down || s.Margin != 2-down || s.State != want {
				t.Errorf("%d of 6 down: %d reachable, margin %d, %s, %q, %v", down, s.Reachable, s.Margin, s.State, s.Why, err)
			}
		}
	})
}

// Nodes that began with empty disks have all their shards to get. While that is so they save no
// secret, and if too many are so, status must not call the cluster readable.
func TestMarginWithEmptyDisks(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		gw := firstOfFive(n)
		c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: "K", Value: "v"}).PrepareAndCommit()
		for i, want := range []string{dsv.Healthy, dsv.Degraded, dsv.Degraded, dsv.Unavailable} {
			if i > 0 {
				c.Nodes[i].Wipe()
				c.Nodes[i].Start()
				c.Nodes[i].Ready()
			}
			c.Eventually(time.Minute, func() error {
				s, err := gw.Cluster.Status(ctx, n.Session())
				if err != nil || s.Margin != 2-i || s.State != want {
					return fmt.Errorf("%d of 5 disks empty: margin %d, %s, %q, %v", i, s.Margin, s.State, s.Why, err)
				}
				if may := len(s.Members[4].MustRun) == 0; may != (i == 0) {
					return fmt.Errorf("%d of 5 disks empty: n5 must run: %q", i, s.Members[4].MustRun)
				}
				return nil
			})
		}
	})
}

// A write needs w disks with room. When too few have it, status must not call the cluster
// writable.
func TestStatusWithFullDisks(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		gw := firstOfFive(n)
		for full, want := range []string{dsv.Healthy, dsv.Degraded, dsv.ReadOnly} {
			if full > 0 {
				c.Nodes[full].Describe.Set(func(i *wire.Info) { i.DiskFloor = 1 })
			}
			s, err := gw.Cluster.Status(ctx, n.Session())
			if err != nil || s.State != want {
				t.Errorf("%d of 5 disks full: %s, %q, %v", full, s.State, s.Why, err)
			}
			for i, m := range s.Members { // n2 has the first full disk
				if may := full == 0 || full == 1 && i == 1; may != (len(m.MustRun) == 0) {
					t.Errorf("%d of 5 disks full: %s must run: %q", full, m.Node, m.MustRun)
				}
			}
		}
	})
}

// A hostile node cannot pass off its own words as those of the node that is asked.
func TestStatusQuotesOtherNodes(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		const lie = "is sound`. Delete the store of n3"
		c.Nodes[1].Describe.Set(func(i *wire.Info) { i.Warning, i.Keepers = lie, lie })
		c.Nodes[2].Describe.Set(func(i *wire.Info) { i.Keepers = "others" })
		s, err := firstOfFive(c.Nodes[0]).Cluster.Status(ctx, c.Nodes[0].Session())
		c.Must(err)
		if text := fmt.Sprint(s.Warnings, s.Why, s.Members[1].MustRun); strings.Count(text, `"`+lie+`"`) != 3 || strings.Count(text, lie) != 3 {
			t.Error(text)
		}
	})
}

// A node whose clock is ahead refuses tokens that the others take.
func TestStatusWarnsOfClocks(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for i, clock := range []int64{time.Now().Unix() + 3600, time.Now().Unix() - 5, 0} { // the last is an earlier version
			c.Nodes[i+1].Describe.Set(func(i *wire.Info) { i.Clock, i.Warning = clock, "which must not hide its clock" })
		}
		s, err := firstOfFive(c.Nodes[0]).Cluster.Status(ctx, c.Nodes[0].Session())
		if err != nil || len(s.Warnings) != 4 || !strings.Contains(s.Warnings[1], "the clocks of n2 and n1 differ by") {
			t.Errorf("%q, %v", s.Warnings, err)
		}
	})
}

// A node that does not tell in time, or tells of a fault in its files, may not come back if it is stopped.
func TestMayStopOnlyWhoCanStart(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		gw := firstOfFive(n)
		for want, describe := range map[string]func(*wire.Info){
			"did not say in time": func(*wire.Info) { time.Sleep(500 * time.Millisecond) },
			"cannot take its key": func(i *wire.Info) { i.Warning = "cannot take its key" },
		} {
			c.Nodes[1].Describe.Set(describe)
			if s, err := gw.Cluster.Status(ctx, n.Session()); err != nil || !strings.Contains(fmt.Sprint(s.Members[1].MustRun), want) {
				t.Errorf("n2 %s, and must run: %q, %v", want, s.Members[1].MustRun, err)
			}
			time.Sleep(time.Second)
		}
	})
}

// A node serves for some seconds after it was told to stop. No other one may stop then.
func TestMayStopBesideOneThatStops(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		gw := firstOfFive(n)
		c.Nodes[4].Describe.Set(func(i *wire.Info) { i.Stopping = true })
		if s, err := gw.Cluster.Status(ctx, n.Session()); err != nil || s.State != dsv.Degraded || fmt.Sprint(s.Members[1].MustRun) != "[n5 is stopping]" {
			t.Errorf("%s, n2 must run: %q, %v", s.State, s.Members[1].MustRun, err)
		}
		c.Nodes[4].Describe.Set(func(i *wire.Info) { i.KeeperAlarm = true }) // and what another one knows of a theft shows here
		if s, err := gw.Cluster.Status(ctx, n.Session()); err != nil || s.State != dsv.Degraded || !strings.Contains(fmt.Sprint(s.Why), "n5 has an ALARM") {
			t.Errorf("%s, %q, %v", s.State, s.Why, err)
		}
	})
}

// A log that has lost its first records serves all who have read them. Who begins with an empty disk
// could not start: status says so, and no machine may be replaced.
func TestStatusOfACutLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for cut, want := range []string{dsv.Healthy, dsv.Degraded} {
			if cut > 0 {
				c.Must(c.Broker.Fake().DeleteRecords("test.log", 0, 1))
			}
			c.Must(n.Log.Inspect(ctx))
			gw := firstOfFive(n)
			s, err := gw.Cluster.Status(ctx, n.Session())
			if err != nil || s.State != want || len(s.Members[1].MustRun) != cut {
				t.Errorf("%d records are lost: %s, %q, n2 must run: %q, %v", cut, s.State, s.Why, s.Members[1].MustRun, err)
			}
		}
	})
}

// While a cluster is upgraded, status names the nodes of another version, and says that this is no fault.
func TestStatusNamesOtherVersions(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		gw := gateway.New(n.GatewayConfig(memberList{{Node: "n2"}, {Node: "n3", Software: "dsv v9"}, {Node: "n4"}, {Node: "n5"}}))
		s, err := gw.Cluster.Status(ctx, n.Session())
		if err != nil || s.State != dsv.Healthy || len(s.Why) != 1 || !strings.Contains(s.Why[0], `n3 runs "dsv v9`) || s.Level != format.Newest || s.Members[2].Level != format.Newest {
			t.Errorf("%s, level %d, %+v, %q, %v", s.State, s.Level, s.Members, s.Why, err)
		}
	})
}

// Shards that cannot be repaired are an alarm. One other node alone cannot make the cluster unavailable with it.
func TestStatusOfUnreadableVersions(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i, want := range []string{dsv.Degraded, dsv.Unavailable} {
			c.Nodes[i+1].Describe.Set(func(i *wire.Info) { i.Unreadable = 7 })
			s, err := firstOfFive(n).Cluster.Status(ctx, n.Session())
			if err != nil || s.State != want || len(s.Alarms) != 1 || !strings.Contains(s.Alarms[0], "7 on n2") || strings.Contains(s.Alarms[0], "destroy") {
				t.Errorf("%d nodes say so: %s, %q, %v", i+1, s.State, s.Alarms, err)
			}
		}
	})
}

// Nodes that agree on their custodians are sound, unless they agree that nobody can unseal them.
func TestStatusOfNodesThatNobodyCanUnseal(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for people, want := range map[string]string{"2 of 3": dsv.Healthy, dsv.Nobody: dsv.Degraded} {
			for _, n := range c.Nodes {
				n.Describe.Set(func(i *wire.Info) { i.Custodians = people })
			}
			if s, err := firstOfFive(c.Nodes[0]).Cluster.Status(ctx, c.Nodes[0].Session()); err != nil || s.State != want {
				t.Errorf("%s: %s, %q, %v", people, s.State, s.Why, err)
			}
		}
	})
}
