package status_test

import (
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/meta/metapb"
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
