// Package repo checks the repository itself: its docs and their examples, its layers, its CI and its version numbers.
package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// TestMain runs the tests in the root of the repository, so that they name files as the docs do.
func TestMain(m *testing.M) {
	if err := os.Chdir(programs.InRoot()); err != nil {
		panic(err)
	}
	m.Run()
}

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
