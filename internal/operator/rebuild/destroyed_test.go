package rebuild

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// restoredFrom returns what a node would be after a restore from a backup that is made now.
func restoredFrom(t *testing.T, c *core.Cluster, n *core.Node) *reported {
	st := badger.OpenMemory()
	t.Cleanup(func() { _ = st.Close() })
	n.View(func(tx store.Txn) error {
		return state.EachBackupChunk(tx, func(chunk *metapb.Chunk) error { return state.AddBackupChunk(t.Context(), st, chunk) })
	})
	snapshotID, err := snapshotIDIn(t.Context(), st, 0)
	c.Must(err)
	report := recovery.Report{Restored: true, Starts: []meta.LogStart{snapshotID, {}}}
	return &reported{Client: recovery.Client{ID: n.ID}, Report: report, source: &recovery.Source{Store: st}}
}

func TestRestoreMarksOnlyWhatLaterBackupsHaveDestroyed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		one := &metapb.OpOptions{Metadata: &metapb.MetadataChange{MaxVersions: new(uint32(1)), MayDestroy: true}}
		put := func(key string) core.Op { return core.Op{Kind: metapb.OpKind_PUT, Key: key, Value: "v", Options: one} }
		write := func(h *core.ManualTxn, stageAt ...int) {
			offset := h.PrepareAt(stageAt...).Commit()
			for _, n := range c.Nodes {
				n.Applied(0, offset)
			}
		}
		write(c.Begin("app", put("KEPT"), put("DESTROYED")), 0, 1, 2, 3, 4)
		write(c.Begin("app", put("MISSED")), 0, 1, 3, 4)
		nodes := []*reported{restoredFrom(t, c, c.Nodes[0])}
		write(c.Begin("app", put("KEPT"), put("MISSED"), put("DESTROYED")), 0, 1, 2, 3, 4)
		nodes = append(nodes, restoredFrom(t, c, c.Nodes[1]))
		write(c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "DESTROYED", All: true}), 0, 1, 2, 3, 4)
		nodes = append(nodes, restoredFrom(t, c, c.Nodes[2]))

		said := new(strings.Builder)
		b := rebuildIn(&setup.Directory{Out: said})
		b.dir.Topology.Quorum, b.dir.Topology.Log.Partitions = c.Config().Q, 1
		b.trust = []string{"n1", "n2", "n3"}
		b.destroyed = make([][]meta.DestroyedVersion, 2)
		chosen, err := b.backupSnapshot(t.Context(), nodes, c.Config(), 0, false)
		c.Must(err)
		for _, line := range []string{
			"destroyed between the backups, and so restored as destroyed: version 1 of app:DESTROYED",
			"too few shards in these backups, and restored as destroyed: version 1 of app:MISSED",
			"WARNING: backups of other nodes",
		} {
			if !strings.Contains(said.String(), line) {
				t.Errorf("it does not say %q:\n%s", line, said)
			}
		}

		// What the new log gets must be a snapshot that nodes accept.
		copies, installed := badger.OpenMemory(), badger.OpenMemory()
		defer func() { _, _ = copies.Close(), installed.Close() }()
		snapshotIDs, from := []meta.LogStart{chosen.same[0].Starts[0], {}}, [][]*reported{chosen.same, nil}
		c.Must(b.markDestroyed(t.Context(), copies, snapshotIDs, from))
		c.Must(copySnapshot(t.Context(), installed, 0, from[0]...))
		c.Must(store.View(t.Context(), installed, func(tx store.Txn) error {
			for key, destroyed := range map[string]bool{"KEPT": false, "MISSED": true, "DESTROYED": true} {
				v, ok, err := meta.LookupVersion(tx, 0, core.Path("app", key), 1)
				if !ok || v.Destroyed != destroyed || v.Live() == destroyed {
					t.Errorf("%s is %+v, %v", key, v, err)
				}
			}
			c.Must(core.CheckHistories(tx, 0))
			return state.VerifyPartition(tx, 0)
		}))
	})
}
