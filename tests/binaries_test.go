package tests

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// command runs one of our commands to its end and returns all it said.
func command(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	dir, err := programs.Dir()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), filepath.Join(dir, name), args...).CombinedOutput()
	return string(out), err
}
