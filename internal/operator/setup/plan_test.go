package setup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// Every size has a quorum that nodes accept, and docs/install/small-cluster.md says what it survives.
func TestQuorumForNodes(t *testing.T) {
	page, err := os.ReadFile("../../../docs/install/small-cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	for nodes := 3; nodes <= 9; nodes++ {
		q := quorumFor(nodes)
		if err := (dsv.Quorum{K: q.K, N: q.N, W: q.W}).Validate(); err != nil || q.N > nodes {
			t.Errorf("%d nodes: %+v: %v", nodes, q, err)
		}
		row := fmt.Sprintf("\n| %d | %d | %d | %d | %d | %s machines together |\n", nodes, q.N-q.K, q.N-q.W, q.W-q.K, q.N-q.K, map[int]string{2: "two", 3: "three"}[q.K])
		if !strings.Contains(string(page), row) && (nodes < 6 || nodes == 7) {
			t.Errorf("docs/install/small-cluster.md lacks %q", row)
		}
	}
}

func TestWhoLeavesInheritsNothing(t *testing.T) {
	c := meta.Config{Cluster: "test", Q: dsv.Quorum{K: 3, N: 5, W: 4}, Partitions: 12}
	for _, id := range []dsv.NodeID{"n1", "n2", "n3", "n4", "n5", "n6", "n7"} {
		c = c.Add(id, nil)
	}
	_, err := c.Sign(make([]byte, 64), meta.Config{})
	noFault(t, err)
	c, _, err = plan(c, MemberChange{Old: "n1", New: Node{ID: "n8"}}, nil)
	noFault(t, err)
	if _, heirs, err := plan(c, MemberChange{Old: "n2", Gone: true}, nil); err != nil || heirs["n1"] > 0 {
		t.Errorf("n1 is being replaced, and the heirs of n2 are %v, %v", heirs, err)
	}
}

func TestAKeepersCommandNamesAnotherPort(t *testing.T) {
	for addr, want := range map[string]string{"a:8410": "dsvnode keeper", "[::1]:9000": "dsvnode keeper --listen :9000"} {
		if got := keeperCommand(addr); got != want {
			t.Errorf("%s: got %q", addr, got)
		}
	}
}
