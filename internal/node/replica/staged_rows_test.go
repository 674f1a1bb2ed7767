package replica_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func countStagedRows(n *core.Node) (rows int) {
	n.View(func(tx store.Txn) (err error) {
		rows, err = tx.Count([]byte("rx"))
		return err
	})
	return rows
}

// Each transaction of a shared row has its own fate, and a crash between any two of them changes none.
func TestTransactionsOfASharedRowEndOneByOne(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		committed, rejected := c.Begin("app", create("A", "v")), c.Begin("app", update("B", "v"))
		aborted, late := c.Begin("app", create("C", "v")), c.Begin("app", create("D", "v"))
		expired := c.Begin("app", create("E", "v"))
		group := []*core.ManualTxn{committed, rejected, aborted, late, expired}
		c.PrepareGroupAt(group, 0, 1, 2, 3, 4)
		if rows := countStagedRows(n); rows != 1 {
			t.Fatalf("the group has %d rows", rows)
		}
		expect := func(step string, staged []*core.ManualTxn, withShard ...*core.ManualTxn) {
			for _, when := range []string{"before", "after"} {
				for i, h := range group {
					a, err := h.Fetch(0, 0)
					c.Must(err)
					isNamed, hasShard := slices.Contains(a.Staged, h.Tx), a.State == state.ShardGood
					if isNamed != slices.Contains(staged, h) || hasShard != slices.Contains(withShard, h) {
						t.Errorf("%s, %s a crash: transaction %d is named: %v, has a shard: %v", step, when, i, isNamed, hasShard)
					}
				}
				if when == "before" {
					n.Crash()
					n.Start()
					n.Ready()
					n.Rep.AwaitScrub()
				}
			}
		}
		n.Applied(0, committed.Commit())
		n.Applied(0, rejected.Commit())
		c.Must(aborted.Abort(0))
		expect("two are decided", group[2:], committed, late, expired)
		n.Applied(0, late.Commit())
		expect("three are decided", []*core.ManualTxn{aborted, expired}, committed, late, expired)
		c.Eventually(time.Minute, func() error {
			if rows := countStagedRows(n); rows != 0 {
				return fmt.Errorf("%d rows are left", rows)
			}
			return nil
		})
		expect("the others have expired", nil, committed, late)
		quiet(t, n, 2, 0)
	})
}

// The store may have shards of destroyed versions, and the requester has applied a COMMIT that this holder has not.
func TestShardOfASharedRowIsServedBesideDestroyedOnes(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		first := c.Begin("app", create("K", "v"))
		first.PrepareAndCommit()
		trims := c.Begin("app", update("K", "w"))
		_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), first.NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, gateway.Meta{})
		c.Must(err)
		trims.Limits, err = n.Rep.Database.InheritedLimits(first.NS)
		c.Must(err)
		n.Applied(0, trims.PrepareAndCommit())
		group := []*core.ManualTxn{c.Begin("app", create("OTHER", "v")), c.Begin("app", update("K", "x"))}
		for _, h := range group {
			h.Limits = trims.Limits
		}
		c.PrepareGroupAt(group, 0)
		for h, want := range map[*core.ManualTxn]state.ShardState{first: state.ShardMissing, group[1]: state.ShardGood} {
			q := replica.FetchRequest{Path: core.Path("app", "K"), Set: h.Set(0), Version: 3}
			a, err := n.Rep.Shards.Fetch(t.Context(), q)
			if err != nil || a.State != want {
				t.Errorf("the shard is %v, want %v: %v", a.State, want, err)
			}
		}
	})
}
