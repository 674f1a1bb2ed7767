package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

const badgerModule = "github.com/dgraph-io/badger/v4"

// patchFiles are all that it takes to patch Badger and to print the flags of a build.
var patchFiles = []string{"go.mod", "go.sum", "third_party/badger.sh", "third_party/badger.patch", "tools/goflags.sh"}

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
	const compile = "-trimpath -tags=grpcnotrace -gcflags=all=-dwarf=false "
	const defaults = compile + "-ldflags=-s "
	const debug = "-trimpath=false -gcflags= -ldflags="
	sh := shell{t, dir, []string{"GOFLAGS=" + own, "MAKEFLAGS="}}
	modfile := "'-modfile=" + dir + "/.build/go.mod'"

	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"badger"}, dir + "/.build/badger"},
		{[]string{"flags"}, compile + own + " " + modfile},
		{[]string{"nested"}, compile + own + " " + modfile},
		{[]string{"nested", "GOFLAGS=-p=3"}, defaults + "-p=3 " + modfile},
		{[]string{"flags", "GOFLAGS=-p=3 -modfile=/another/clone/.build/go.mod"}, defaults + "-p=3 " + modfile},
		{[]string{"nested", "GOFLAGS=" + defaults}, defaults + modfile},
		{[]string{"nested", "GOFLAGS=" + debug}, "-tags=grpcnotrace " + debug + " " + modfile},
		{[]string{"nested", "GOFLAGS=-tags=pprof"}, "-trimpath -gcflags=all=-dwarf=false -ldflags=-s -tags=grpcnotrace,pprof " + modfile},
		{[]string{"plain"}, compile + own},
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
