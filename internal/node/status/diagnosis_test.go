package status_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// machines is the NodeView of n1, in a cluster where node nX and keeper kX run on vaultX.
type machines struct {
	status.NodeView
	deadKeepers []int
}

func (v machines) Self() dsv.MemberStatus {
	return dsv.MemberStatus{Addr: "vault1:8400", KeyAtRisk: len(v.deadKeepers) > 0}
}

func (machines) Members() []dsv.MemberStatus {
	return lists.Map([]int{2, 3, 4, 5}, func(i int) dsv.MemberStatus {
		return dsv.MemberStatus{Node: dsv.NodeID(fmt.Sprint("n", i)), Addr: fmt.Sprintf("vault%d:8400", i), State: "alive"}
	})
}

func (v machines) Keepers() []dsv.KeeperStatus {
	return lists.Map([]int{1, 2, 3}, func(i int) dsv.KeeperStatus {
		runs := !slices.Contains(v.deadKeepers, i)
		return dsv.KeeperStatus{
			Keeper: dsv.NodeID(fmt.Sprint("k", i)), Addr: fmt.Sprintf("vault%d:8410", i), Reachable: runs, Holds: runs,
		}
	})
}

func (machines) Placement() (placement.Zones, dsv.KeeperSet) { return nil, dsv.KeeperSet{Threshold: 2} }

// onMachines returns the status of n1, and its findings like "cause(subject) >effect(subject)".
func onMachines(c *core.Cluster, deadKeepers ...int) (dsv.Status, string) {
	st, err := c.Nodes[0].GatewayConfig(machines{core.NoView, deadKeepers}).Status.Report(c.T.Context())
	c.Must(err)
	return st, strings.Join(lists.Map(st.Findings, func(f dsv.Finding) string {
		if f.CausedBy != "" {
			f.ID = ">" + f.ID
		}
		return f.ID + "(" + f.Subject + ")"
	}), " ")
}

func inSettledCluster(t *testing.T, test func(*testing.T, *core.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		c.WaitSettled(time.Minute)
		c.ExchangeInfo(3)
		test(t, c)
	})
}

func TestADeadMachineIsOneCause(t *testing.T) {
	inSettledCluster(t, func(t *testing.T, c *core.Cluster) {
		c.Nodes[1].Stop()
		time.Sleep(time.Second)
		st, found := onMachines(c, 2)
		if want := "machine-down(vault2) >root-key-at-risk(n1) >member-down(n2) >keeper-down(k2)"; found != want {
			t.Errorf("got  %s\nwant %s", found, want)
		}
		if st.Margin != 1 || *st.WriteMargin != 0 || *st.UnsealMargin != 0 {
			t.Errorf("the margins are %d, %d and %d", st.Margin, *st.WriteMargin, *st.UnsealMargin)
		}

		if _, found = onMachines(c, 2, 3); !strings.Contains(found, " keeper-down(k3)") {
			t.Errorf("the machine hides the keeper of another: %s", found)
		}

		c.Nodes[4].Stop()
		time.Sleep(time.Second)
		st, found = onMachines(c, 2)
		if st.State != dsv.ReadOnly || !strings.HasPrefix(found, "machine-down(vault2) >no-write-quorum()") {
			t.Errorf("failing writes do not come first: %s, %s", st.State, found)
		}
	})
}

func TestAKeeperThatAnotherNodeNeedsMustRun(t *testing.T) {
	inSettledCluster(t, func(t *testing.T, c *core.Cluster) {
		c.Nodes[4].Describe.Set(func(i *wire.Info) {
			i.KeyAtRisk = true
			i.View = &wire.View{Missed: []string{"keeper k3"}}
		})
		st, found := onMachines(c)
		mayStop := lists.FilterMap(st.Members, func(m dsv.MemberStatus) (dsv.NodeID, bool) { return m.Node, len(m.MustRun) == 0 })
		if fmt.Sprint(mayStop) != "[n3 n4]" || found != "link-down(n5) >root-key-at-risk(n5)" {
			t.Errorf("%v may stop: %s", mayStop, found)
		}
	})
}

func TestASlowDiskExplainsItsNode(t *testing.T) {
	inSettledCluster(t, func(t *testing.T, c *core.Cluster) {
		c.Nodes[2].Describe.Set(func(i *wire.Info) {
			i.Stalled, i.StalledBy = true, health.DiskHangs.ID()
			i.View = &wire.View{DiskSlow: true}
		})
		st, found := onMachines(c)
		if found != "disk-slow(n3) >member-stalled(n3)" || !strings.Contains(st.Findings[0].Text, "on vault3") {
			t.Errorf("%s: %+v", found, st.Findings)
		}
	})
}

func TestAFullDiskExplainsItsBroker(t *testing.T) {
	inSettledCluster(t, func(t *testing.T, c *core.Cluster) {
		reporter := c.Nodes[0].GatewayConfig(machines{NodeView: core.NoView}).Status
		findings := func(free int64) []dsv.Finding {
			return reporter.FindingsWith(t.Context(), dsv.BrokerDisk{Host: "vault1", Free: free, Size: 20 << 30})
		}
		all := findings(1 << 20)
		if i := health.Index(all, health.BrokerDiskLow); i < 0 || !strings.Contains(all[i].Text, "is filling up") {
			t.Errorf("while the broker runs: %+v", all)
		}
		c.Must(c.Broker.Close())
		time.Sleep(time.Minute)
		if f := findings(1 << 20)[0]; !strings.Contains(f.Text, "was full") || !strings.HasPrefix(f.Next, "Free space") {
			t.Errorf("with a full disk: %+v", f)
		}
		if f := findings(3 << 30)[0]; !strings.HasPrefix(f.Next, "Start the brokers") {
			t.Errorf("with a disk that is only low: %+v", f)
		}
	})
}

// A node that lags behind a change of the tokens refuses callers, as one that has diverged does.
func TestLagIsNoDivergence(t *testing.T) {
	inSettledCluster(t, func(t *testing.T, c *core.Cluster) {
		for _, tt := range []struct {
			want     string
			describe func(*wire.Info)
		}{
			{"member-stalled(n2)", func(i *wire.Info) { i.Stalled, i.Refusing, i.StalledBy = true, true, health.TokensStale.ID() }},
			{"member-stalled(n2)", func(i *wire.Info) { i.Stalled, i.Refusing = true, true }}, // as of release 0.6
			{"member-stalled(n2)", func(i *wire.Info) { i.Stalled, i.Settings = true, i.Settings-1 }},
			{"member-diverged(n2)", func(i *wire.Info) { i.Stalled, i.Refusing, i.SettingsStopped = true, true, true }},
		} {
			c.Nodes[1].Describe.Set(tt.describe)
			if st, found := onMachines(c); found != tt.want || st.Margin != 1 {
				t.Errorf("got %s with margin %d, want %s", found, st.Margin, tt.want)
			}
		}
	})
}
