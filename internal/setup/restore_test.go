package setup

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/rescue"
)

// Backups are taken only if the nodes can work with them: for the shape that the cluster had, and of
// so many nodes that k of the n that have a secret's shards are among them.
func TestRestoreTakesEnoughOfTheSameCluster(t *testing.T) {
	shape := func(partitions int) Topology {
		top := topology("127.0.0.1:1")
		top.Quorum, top.Log.Partitions = node.QuorumConfig{N: 4, K: 2, W: 3}, partitions // of five nodes
		if err := top.Check(); err != nil {
			t.Fatal(err)
		}
		return top
	}
	was := shape(3)
	if err := was.Found(NewKeys(&was)); err != nil {
		t.Fatal(err)
	}
	first, err := base64.StdEncoding.DecodeString(was.Config)
	if err != nil {
		t.Fatal(err)
	}
	of := func(id dsv.NodeID) string {
		h, err := json.Marshal(rescue.Header{Format: "dsv-backup/1", Cluster: "prod", ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}})
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "b")
		whole := append(binary.BigEndian.AppendUint32(nil, uint32(len(h))), h...)
		sum := sha256.Sum256(whole)
		whole = append(binary.BigEndian.AppendUint32(whole, uint32(len(sum))), sum[:]...)
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	ids := was.members()
	damaged := of(ids[2])
	if info, err := os.Stat(damaged); err != nil || os.Truncate(damaged, info.Size()-1) != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		partitions int
		files      []string
		good       bool
	}{
		"three of five":          {3, []string{of(ids[0]), of(ids[1]), of(ids[2])}, true},
		"two":                    {3, []string{of(ids[0]), of(ids[1])}, false},
		"one node twice":         {3, []string{of(ids[0]), of(ids[1]), of(ids[1])}, false},
		"a node it did not have": {3, []string{of(ids[0]), of(ids[1]), of("other")}, false},
		"one is damaged":         {3, []string{of(ids[0]), of(ids[1]), damaged}, false},
		"other partitions":       {4, []string{of(ids[0]), of(ids[1]), of(ids[2])}, false},
	} {
		r := &run{Options: Options{Topology: shape(c.partitions), Restore: c.files}}
		if err := r.copies(); err == nil != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
}
