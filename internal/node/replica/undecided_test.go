package replica_test

import (
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Without a log nothing staged ends. So however much there is, a node must be able to tell of it in a report.
func TestTheListOfUndecidedChangesIsBounded(t *testing.T) {
	bubble(t, core.Options{StagedBytes: 256 << 20}, func(t *testing.T, c *core.Cluster) {
		var ops []core.Op
		for i := range dsv.MaxBatchOps {
			ops = append(ops, core.Op{Kind: metapb.OpKind_DELETE, Key: fmt.Sprint("K", i)})
		}
		for range 100 {
			c.Begin("app", ops...).PrepareAt(0)
		}
		c.Nodes[0].View(func(tx store.Txn) error {
			named, _, more, err := state.Undecided(tx)
			if len(named) > 21_000 || len(named)+more != 100*len(ops) {
				t.Errorf("%d are named, and %d more", len(named), more)
			}
			return err
		})
	})
}
