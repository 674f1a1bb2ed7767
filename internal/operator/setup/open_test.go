package setup

import (
	"io"
	"os"
	"strings"
	"testing"
)

// No command works on a part of the topology.
func TestOpenRefusesAFaultyTopology(t *testing.T) {
	lay := Layout{t.TempDir()}
	if err := os.WriteFile(lay.Topology(), []byte("node:\n  - id: n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 { // it is not left locked
		if _, err := Open(lay.Dir, io.Discard); err == nil || !strings.Contains(err.Error(), "node") || strings.Contains(err.Error(), "in use") {
			t.Fatal(err)
		}
	}
}
