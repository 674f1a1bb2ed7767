package upgrade

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
)

// base is the commit whose programs today's must run beside, as git rev-parse takes it: by the first
// words of its message, so that it is found also where its hash is another one. Once there are releases it is the last
// one. Until then it moves to each commit after which older programs cannot read what newer ones write.
//
//go:embed BASE
var base string

// old builds the programs of base: this tree, where each file is as it was then. So only what has
// changed since is compiled again.
func old(t *testing.T) (bin string) {
	t.Helper()
	dir := t.TempDir()
	if shallow, err := run("git", "rev-parse", "--is-shallow-repository"); err == nil && strings.TrimSpace(shallow) == "true" {
		t.Skip("this clone has no history to build the old programs from: run git fetch --unshallow")
	}
	found, err := run("git", "rev-parse", "--verify", strings.TrimSpace(base)+"^{commit}")
	if err != nil {
		t.Fatalf("tests/upgrade/BASE names a commit that is not in the history: %v\n%s", err, found)
	}
	commit := strings.TrimSpace(found)
	must(t, "git", "archive", "-o", filepath.Join(dir, "base.tar"), commit)
	must(t, "tar", "xf", filepath.Join(dir, "base.tar"), "-C", dir)
	files := map[string]string{}
	for _, name := range append(must(t, "git", "diff", "--name-only", "--no-renames", commit), must(t, "git", "ls-files", "--others", "--exclude-standard")...) {
		files[name] = filepath.Join(dir, name)
		if _, err := os.Stat(files[name]); err != nil {
			files[name] = "" // it was not there
		}
	}
	return build(t, files)
}

// next builds programs of this tree that understand one more level of records.
func next(t *testing.T) (bin string) {
	t.Helper()
	const source, line = "internal/meta/record.go", "\nconst Level = %d\n"
	text, err := os.ReadFile(filepath.Join(root, source))
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.Replace(string(text), fmt.Sprintf(line, meta.Level), fmt.Sprintf(line, meta.Level+1), 1)
	if changed == string(text) {
		t.Fatalf("%s does not say which level it understands", source)
	}
	file := filepath.Join(t.TempDir(), "record.go")
	if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	return build(t, map[string]string{source: file})
}

// build builds the programs with other files in place of some.
func build(t *testing.T, files map[string]string) (bin string) {
	t.Helper()
	top, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	replace := map[string]string{}
	for name, file := range files {
		replace[filepath.Join(top, name)] = file
	}
	bin = t.TempDir()
	overlay := filepath.Join(bin, "overlay.json")
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(overlay, list, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	must(t, "go", "build", "-buildvcs=false", "-overlay", overlay, "-o", bin+string(filepath.Separator), "./cmd/...")
	return bin
}

const root = "../.."

func run(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must returns the lines that a command prints.
func must(t *testing.T, name string, args ...string) []string {
	t.Helper()
	out, err := run(name, args...)
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return strings.Fields(out)
}
