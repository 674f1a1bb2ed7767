package recovery_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// backUp returns a store for each node, as it is when the node has read a backup of now.
func backUp(c *core.Cluster) (copies []store.Store) {
	for _, n := range c.Nodes {
		st := badger.OpenMemory()
		c.Must(state.SetGeneration(ctx, st, state.Generation{Restored: true}, true))
		n.View(func(tx store.Txn) error {
			return state.EachBackupChunk(tx, func(rows *metapb.Chunk) error { return state.AddBackupChunk(ctx, st, rows) })
		})
		copies = append(copies, st)
	}
	return copies
}

// restore restores the cluster from backups. An attacker writes a record into the new log before the tool does.
func restore(c *core.Cluster, copies []store.Store, early *metapb.Record) {
	for i, n := range c.Nodes {
		n.Wipe()
		n.Store = copies[i]
	}
	m := begin(c, 0)
	cfg := c.LogConfig("stranger", dsv.NewIncarnation())
	cfg.Generation = m.generation
	l, err := commitlog.Open(ctx, cfg)
	c.Must(err)
	defer l.Close()
	c.AppendAs(l, 0, early)
	m.keys = c.NewKeys()
	m.fill(c, copies[0])
	for _, n := range c.Nodes {
		follow(c, n)
		n.Start()
	}
	for _, n := range c.Nodes {
		n.Ready()
	}
}

// A secret is destroyed, and the cluster is made again from earlier backups. Whoever has the key of the new log copies
// that COMMIT into it, in front of the CONFIGs.
func TestOldCommitInARestoredLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		write(c, "K", "v", c.Nodes...)
		c.WaitShards(core.Path("app", "K").NS, 1)
		copies := backUp(c)
		destroy := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true})
		c.Nodes[0].Applied(0, destroy.PrepareAndCommit())
		restore(c, copies, destroy.CommitRecord())
		read(c, c.Nodes[0], "v")
	})
}
