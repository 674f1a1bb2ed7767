package recovery_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// validate returns what dsvctl log rebuild says about a node's snapshot of partition 0, when it makes log 2.
func validate(c *core.Cluster, n *core.Node) (verdict error) {
	view(c, n.Store, func(tx store.Txn) error {
		configs, err := control.Configs(tx)
		c.Must(err)
		list := meta.WriteChain(configs)
		_, now, err := meta.ReadChain(list, c.Config().ClusterID)
		c.Must(err)
		sums, err := state.SnapshotSums(tx, 0, state.NoPause)
		verdict = state.EachChunk(tx, 0, sums, func(chunk *metapb.Chunk) error {
			_, err := state.ValidateChunk(0, chunk, configs, now, 2)
			return err
		})
		return err
	})
	return verdict
}

// The nodes have read the first record of a new log, and none of its CONFIGs, when it is lost.
func TestNewLogLostBeforeItsConfig(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		write(c, "K", "v", c.Nodes...)
		for _, n := range c.Nodes {
			n.Stop()
		}
		m := begin(c, 0)
		c.AppendAs(m.Log, 0, &metapb.Record{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}})
		for _, n := range c.Nodes {
			c.Must(state.SetGeneration(ctx, n.Store, state.Generation{Number: 1, Complete: true}, false))
			n.Start()
			n.Applied(0, dsv.LogPlaces)
			n.Stop()
			if err := validate(c, n); err != nil {
				t.Errorf("%s: %v", n.ID, err)
			}
		}
	})
}
