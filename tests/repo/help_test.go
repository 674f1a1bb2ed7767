// Package repo checks the repository itself: its docs and their examples, its layers, its CI and its version numbers.
package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// readText returns the text of a file, whose path is relative to the root of the repository.
func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(programs.InRoot(file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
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
