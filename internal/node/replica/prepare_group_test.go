package replica_test

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

// prepareGroup reports which of the transactions the first node acknowledges in one group.
func prepareGroup(t *testing.T, c *core.Cluster, hands ...*core.ManualTxn) []bool {
	requests := lists.Map(hands, func(h *core.ManualTxn) replica.PrepareRequest { return h.PrepareRequest(0) })
	acks, err := c.Nodes[0].Holder.PrepareGroup(t.Context(), requests)
	c.Must(err)
	return lists.Map(acks, func(ack *metapb.Ack) bool { return ack != nil })
}

func TestForgedLimitsDoNotPassBehindOtherWrites(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		forged := func(op core.Op) *core.ManualTxn {
			h := c.Begin("app", op)
			h.Limits = &metapb.Limits{MaxVersions: 1}
			return h
		}
		got := prepareGroup(t, c,
			c.Begin("app", create("A", "v")),
			forged(core.Op{Kind: metapb.OpKind_DELETE, Key: "B"}), // Limits mean nothing to a delete.
			forged(create("C", "v")),
			forged(create("D", "v")),
			c.Begin("app", create("E", "v")),
		)
		if want := []bool{true, true, false, false, true}; !slices.Equal(got, want) {
			t.Errorf("acknowledged: %v, want %v", got, want)
		}
	})
}

func TestGroupDoesNotReplaceAnEarlierPrepare(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		staged := c.Begin("app", create("A", "v")).PrepareAt(0)
		staged.Caller = "another"
		aborted := c.Begin("app", create("B", "v")).PrepareAt(0)
		c.Must(c.Nodes[0].Holder.Abort(t.Context(), core.Gateway, aborted.Tx))
		got := prepareGroup(t, c, staged, aborted, c.Begin("app", create("C", "v")))
		if want := []bool{false, false, true}; !slices.Equal(got, want) {
			t.Errorf("acknowledged: %v, want %v", got, want)
		}
	})
}
