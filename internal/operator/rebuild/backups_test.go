package rebuild

import (
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// The backup of a learner does not count among the k that decide which snapshot is restored.
func TestBackupOfALearnerChoosesNoSnapshot(t *testing.T) {
	top, first, sign := setuptest.SignedConfigs(t)
	second := sign(func(c *meta.Config) {
		*c, _, _ = c.AddMember("n6", setuptest.Public(identity.NewKey())).AssignLearners("n2", "n6")
	})
	top.Nodes = append(top.Nodes, setup.Node{ID: "n6", Host: "127.0.0.6"})
	for name, c := range map[string]struct {
		offsets map[dsv.NodeID]int64 // up to which each backup has read
		want    int64                // 0: refused
	}{
		"three holders":         {map[dsv.NodeID]int64{"n1": 3, "n3": 2, "n4": 1}, 1},
		"two and the learner":   {map[dsv.NodeID]int64{"n1": 3, "n3": 2, "n6": 1}, 0},
		"three and the learner": {map[dsv.NodeID]int64{"n1": 3, "n3": 2, "n4": 1, "n6": 4}, 1},
		"four holders":          {map[dsv.NodeID]int64{"n1": 3, "n3": 2, "n4": 1, "n5": 4}, 2},
	} {
		b := rebuildIn(&setup.Directory{Out: io.Discard, Topology: top})
		var nodes []*reported
		for _, id := range slices.Sorted(maps.Keys(c.offsets)) {
			snapshotIDs := slices.Repeat([]meta.LogStart{{Next: c.offsets[id], Sum: blankSum}}, top.Log.Partitions+1)
			report := recovery.Report{Configs: [][]byte{first, second}, Starts: snapshotIDs}
			b.trust = append(b.trust, string(id))
			nodes = append(nodes, &reported{source: blank{}, Client: recovery.Client{ID: id}, Report: report})
		}
		if snapshotIDs, _, err := b.backupSnapshots(t.Context(), nodes, false); (err == nil) != (c.want > 0) || err == nil && snapshotIDs[0].Next != c.want {
			t.Errorf("%s: the snapshot is %v, %v", name, snapshotIDs, err)
		}
	}
}
