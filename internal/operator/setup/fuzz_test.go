package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// FuzzTopology: a text is refused with a list of faults, or gives each node a configuration that it takes.
func FuzzTopology(f *testing.F) {
	for _, s := range []string{goodTopology, goodTopology + "quorum: {n: 4, k: 2, w: 3}\n", "", "nodes: &n [{id: n1}, *n]", "n\x00o\x00"} {
		f.Add([]byte(s))
	}
	path := filepath.Join(f.TempDir(), "topology.yaml")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		top, err := LoadTopology(path)
		if err != nil {
			_, notText := textfile.Read(path)
			if e := dsv.AsError(err); e.Kind != dsv.KindInvalid || len(e.Faults) == 0 && notText == nil {
				t.Fatal(err)
			}
			return
		}
		top.Cluster.ID = "made-later"
		for _, n := range top.Nodes {
			c := top.NodeConfig(n)
			if err := c.Check(); err != nil {
				t.Fatalf("taken, but not by %s: %v", n.ID, err)
			}
		}
	})
}

// FuzzTopologyFlags: the same for --nodes, --keepers and --quorum of dsvctl init.
func FuzzTopologyFlags(f *testing.F) {
	f.Add("n1=a,n2=b:9000,n3=[::1]:8400, n4=10.0.0.4", "k1=f,k2=g:1,k3=[::2]", "4,2,3")
	f.Fuzz(func(t *testing.T, nodes, keepers, quorum string) {
		var top Topology
		top.Cluster.Name, top.Cluster.ID, top.Log.Brokers = "prod", "made-later", []string{"kafka:1"}
		top.Nodes, _ = ParseNodes(nodes)
		top.Keepers.Keepers, _ = ParseKeepers(keepers)
		top.Quorum, _ = ParseQuorum(quorum)
		if top.Check() != nil {
			return
		}
		for _, n := range top.Nodes {
			c := top.NodeConfig(n)
			if err := c.Check(); err != nil {
				t.Fatalf("taken, but not by %s: %v", n.ID, err)
			}
		}
	})
}
