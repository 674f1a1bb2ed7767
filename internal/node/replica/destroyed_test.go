package replica_test

import (
	"fmt"
	"testing"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// One record destroys more versions than a node clears away at once. The node goes on by itself,
// also after a restart, and leaves what was written since.
func TestDestroyInSteps(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		batch := func(op core.Op) int64 {
			ops := make([]core.Op, 256)
			for i := range ops {
				ops[i] = op
				ops[i].Key = fmt.Sprintf("K%d", i)
			}
			return c.Begin("app", ops...).PrepareAndCommit()
		}
		destroy := core.Op{Kind: metapb.OpKind_DESTROY, All: true}
		for range 5 {
			batch(core.Op{Kind: metapb.OpKind_PUT, Value: "v"})
		}
		n.Applied(0, batch(destroy))
		if got := n.Rep.Inspector.Stats().Shards; got != 5*256-1000 {
			t.Errorf("%d shards are left by the record", got)
		}
		n.Applied(0, batch(core.Op{Kind: metapb.OpKind_PUT, Value: "new"}))
		n.Stop()
		n.Start()
		n.Ready()
		c.WaitShards(core.Path("app", "K").NS, 256)
		n.Applied(0, batch(destroy))
		quiet(t, n, 0, 0)
	})
}
