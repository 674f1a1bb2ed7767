package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

const module = "github.com/dsvault/dsv"

// checkout returns the root of the repository.
func checkout(t *testing.T) string {
	t.Helper()
	root, err := programs.Root()
	must(t, err)
	return root
}

// shell runs commands in one folder, with some variables added to the environment of the test.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

func (s shell) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), s.env...)
	return cmd
}

// run returns the standard output of a command, and ends the test if the command fails.
func (s shell) run(name string, args ...string) string {
	s.t.Helper()
	var stderr bytes.Buffer
	cmd := s.command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%s %q: %v\n%s%s", name, args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// fails checks that a command fails with a message that contains want.
func (s shell) fails(want, name string, args ...string) {
	s.t.Helper()
	out, err := s.command(name, args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		s.t.Errorf("%s %q must fail with %q, and gave: %v\n%s", name, args, want, err, out)
	}
}

// copyOf copies files of the repository into a new folder. Its name has a blank, which every script must cope with.
func copyOf(t *testing.T, names ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my clone")
	for _, name := range names {
		write(t, filepath.Join(dir, name), read(t, filepath.Join(checkout(t), name)))
	}
	return dir
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// write creates a file and its folder. The file is executable, since some are scripts.
func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o700))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
