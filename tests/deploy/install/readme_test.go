package install

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

// checkBadger checks what dsvnode version says of Badger: "patched" or "unpatched".
func checkBadger(t *testing.T, bin, want string) {
	t.Helper()
	said := shell{t: t, dir: bin}.run(filepath.Join(bin, "dsvnode"), "version")
	t.Log(said)
	words := regexp.MustCompile(`\b(un)?patched\b`).FindAllString(said, -1)
	if !slices.Equal(words, []string{want}) {
		t.Errorf("dsvnode version printed %q, want it to say %s", said, want)
	}
}

// typeReadme has TestReadme of tests/repo type the README with the programs in the folder bin.
func typeReadme(t *testing.T, bin string) {
	t.Helper()
	need.Program(t, "curl")
	const test = "TestReadme/readme"
	said := shell{t: t, dir: checkout(t)}.run("go", "test", "-vet=off", "-count=1", "-v", "-run", test, "./tests/repo", "-programs", bin)
	if !strings.Contains(said, "--- PASS: "+test) {
		t.Errorf("%s did not run:\n%s", test, said)
	}
}
