package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

const badgerModule = "github.com/dgraph-io/badger/v4"

// patchFiles are all that third_party/badger.sh needs.
var patchFiles = []string{"go.mod", "go.sum", "third_party/badger.sh", "third_party/badger.patch"}

// probes are make targets that print what a recipe sees.
const probes = `
flags:
	@go env GOFLAGS
badger:
	@go list -f '{{.Dir}}' ` + badgerModule + `
nested:
	@$(MAKE) -s --no-print-directory flags
plain:
	@$(PLAIN) go env GOFLAGS
`

func TestMakeKeepsTheFlagsOfItsUser(t *testing.T) {
	need.Program(t, "make")
	dir := copyOf(t, patchFiles...)
	write(t, filepath.Join(dir, "Makefile"), read(t, filepath.Join(checkout(t), "Makefile"))+probes)
	const own = "-p=1 '-ldflags=-s -w'"
	sh := shell{t, dir, []string{"GOFLAGS=" + own, "MAKEFLAGS="}}
	modfile := "'-modfile=" + dir + "/.build/go.mod'"

	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"badger"}, dir + "/.build/badger"},
		{[]string{"flags"}, own + " " + modfile},
		{[]string{"nested"}, own + " " + modfile},
		{[]string{"nested", "GOFLAGS=-p=3"}, "-p=3 " + modfile},
		{[]string{"flags", "GOFLAGS=-p=3 -modfile=/another/clone/.build/go.mod"}, "-p=3 " + modfile},
		{[]string{"plain"}, own},
	} {
		got := sh.run("make", append([]string{"-s", "--no-print-directory"}, c.args...)...)
		if got != c.want {
			t.Errorf("make %q printed %s, want %s", c.args, got, c.want)
		}
	}
	sh.fails("a -modfile of its own", "make", "flags", "GOFLAGS=-modfile=mine.mod")
}

func TestPatchedCopyFollowsThePatch(t *testing.T) {
	dir := copyOf(t, patchFiles...)
	sh := shell{t: t, dir: dir}
	const script = "third_party/badger.sh"
	patch := filepath.Join(dir, "third_party/badger.patch")
	added := filepath.Join(dir, ".build/badger/patched.go")

	sh.run(script)
	original := read(t, added)
	must(t, os.Remove(added))
	sh.run(script)
	if read(t, added) != original {
		t.Error("a deleted file of the patched copy was not restored")
	}

	write(t, patch, strings.Replace(read(t, patch), "+// BadBlocks returns", "+// Changed: BadBlocks returns", 1))
	sh.run(script)
	if !strings.Contains(read(t, added), "Changed:") {
		t.Error("the changed patch was not applied")
	}

	write(t, patch, strings.Replace(read(t, patch), "-\tif !db.opt.ReadOnly {", "-\tno such line", 1))
	for range 2 { // A failed run must not make the next one look up to date.
		sh.fails("does not apply", script)
	}

	for _, name := range []string{"go.mod", "go.sum"} {
		if read(t, filepath.Join(dir, name)) != read(t, filepath.Join(checkout(t), name)) {
			t.Errorf("the script changed %s", name)
		}
	}
}
