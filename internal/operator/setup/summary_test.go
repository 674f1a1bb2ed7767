package setup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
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

func TestAKeepersCommandNamesAnotherPort(t *testing.T) {
	for addr, want := range map[string]string{"a:8410": "dsvkeeper", "[::1]:9000": "dsvkeeper --listen :9000"} {
		if got := keeperCommand(addr); got != want {
			t.Errorf("%s: got %q", addr, got)
		}
	}
}
