package recovery_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// behindATrim stops a node, has the log trimmed behind it, and has it install the snapshot.
func behindATrim(c *core.Cluster, n *core.Node) {
	n.Stop()
	write(c, "K", "new", c.Nodes[0])
	begins(c, c.OpenLog("tool", dsv.NewIncarnation()), c.AppendBarrier(0))
	follow(c, n)
}

// A command was interrupted, so the control topic lacks a CONFIG that a partition has.
func TestASnapshotIsInstalledWhileTheControlTopicLacksAConfig(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		away := c.Nodes[3]
		c.ActivateConfig(c.Config(), 0)
		time.Sleep(5 * time.Second)
		behindATrim(c, away)
		away.Start()
		away.Ready()
		read(c, away, "new")
	})
}

// By these rows a node notices at its start that Kafka has lost records which it had read.
func TestASnapshotLeavesWhatOtherPartitionsHaveRead(t *testing.T) {
	trimming(t, func(c *core.Cluster) {
		away := c.Nodes[3]
		behindATrim(c, away)
		c.Must(store.View(ctx, away.Store, func(tx store.Txn) error {
			if rows, _, err := tx.Scan([]byte("re"), store.Page{}); err != nil || len(rows) != 2 || rows[0].Key[2] != 0xff {
				t.Errorf("want the two rows of the control topic, got %q, %v", rows, err)
			}
			return nil
		}))
	})
}
