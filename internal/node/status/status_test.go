package status_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestPendingCountsUndecidedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n := c.Nodes[0]
		pending := func() int {
			st, err := n.Gateway.Cluster.Status(t.Context(), n.Session())
			c.Must(err)
			return st.Partitions[0].Pending
		}
		write := c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: "K", Value: "v"})
		write.PrepareAt(0, 1, 2, 3)
		if got := pending(); got != 1 {
			t.Errorf("%d pending before the COMMIT", got)
		}
		n.Applied(0, write.Commit())
		if got := pending(); got != 0 {
			t.Errorf("%d pending after the COMMIT", got)
		}
	})
}

// members is a NodeView that knows the other nodes of a cluster.
type members struct {
	status.NodeView
	others []*core.Node
}

func (v members) Members() []dsv.MemberStatus {
	return lists.Map(v.others, func(n *core.Node) dsv.MemberStatus { return dsv.MemberStatus{Node: n.ID, State: "alive"} })
}

func TestFullDisksComeBeforeTheirEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		full := c.Nodes[2:]
		disks := lists.Map(full, (*core.Node).FillableDisk)
		c.WaitSettled(time.Minute)
		for i, n := range full {
			disks[i].Full.Store(true)
			n.Describe.Set(func(info *wire.Info) { info.DiskFree, info.DiskFloor = 1, 100 })
		}
		c.RevokeToken("0123456789abcdef")
		c.ExchangeInfo(3)
		n := c.Nodes[0]
		st, err := n.GatewayConfig(members{core.NoView, c.Nodes[1:]}).Status.Report(t.Context())
		c.Must(err)
		if first := st.Findings[0]; first.ID != "disk-full" || first.Subject != "n3, n4, n5" || st.State != dsv.Unavailable {
			t.Errorf("%s: %+v", st.State, st.Findings)
		}
		if own := st.Members[0].SettingsRevision; st.Members[1].SettingsRevision != own || st.Members[2].SettingsRevision >= own {
			t.Errorf("the revisions of the settings are wrong: %+v", st.Members)
		}
	})
}
