package replica_test

import (
	"context"
	"testing"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A late PREPARE of a committed transaction stores the missing shard, and nothing else.
func TestLatePrepareStoresMissingShard(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		all := func(h *core.ManualTxn, but int) int64 {
			for i := range c.Nodes {
				if i != but {
					h.PrepareAt(i)
				}
			}
			off := h.Commit()
			n.Applied(0, off)
			return off
		}
		h1 := c.Begin("app", create("K", "one"), create("L", "two"))
		all(h1, 4)
		quiet(t, n, 0, 2)
		h2 := c.Begin("app", update("K", "three"))
		all(h2, 4)
		quiet(t, n, 0, 3)

		bad := h1.PrepareRequest(4) // the right share set and rank, another content
		bad.Shards[0] = append([]byte(nil), bad.Shards[0]...)
		bad.Shards[0][len(bad.Shards[0])-1] ^= 1
		if _, err := n.Holder.Prepare(context.Background(), bad); err == nil {
			t.Error("a shard that does not fit its digest was taken")
		}
		quiet(t, n, 0, 3)

		h1.PrepareAt(4, 4) // both, twice; the older version of K too
		quiet(t, n, 2, 1)
		if a, err := h1.Fetch(4, 0); err != nil || a.State != state.ShardGood {
			t.Errorf("%+v, %v", a, err)
		}

		h2.PrepareAt(4)
		quiet(t, n, 3, 0)

		d := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", Versions: []uint64{2}})
		all(d, -1)
		quiet(t, n, 2, 0)
		h2.PrepareAt(4)
		quiet(t, n, 2, 0)
	})
}

// A damaged shard counts as missing, and a late PREPARE repairs it too, without counting twice.
func TestLatePrepareRepairsDamage(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"))
		n.Applied(0, h.PrepareAndCommit())
		spoil(c, n, h.Set(0))
		c.Must(n.Rep.Repairs.NoteMissing(context.Background(), state.ShardRef{Path: core.Path("app", "K"), Version: 1}))
		quiet(t, n, 1, 1)
		h.PrepareAt(0)
		quiet(t, n, 1, 0)
		if a, err := h.Fetch(0, 0); err != nil || a.State != state.ShardGood {
			t.Errorf("%+v, %v", a, err)
		}
	})
}
