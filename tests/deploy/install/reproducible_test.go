package install

import (
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/tests/kit/need"
)

// cloneOfHead clones the last commit into a new folder. The flags are for git fetch.
func cloneOfHead(t *testing.T, umask string, flags ...string) shell {
	t.Helper()
	sh := shell{t: t, dir: t.TempDir()}
	const script = `umask "$1"; shift; git init -q; git fetch -q --no-tags "$@" HEAD; git checkout -q FETCH_HEAD`
	sh.run("sh", append([]string{"-ec", script, "sh", umask, fileURL(checkout(t))}, flags...)...)
	return sh
}

// TestReleaseIsReproducible builds each kind of file of a release in two clones, which differ in all but their commit.
// Changes that are not committed play no part.
func TestReleaseIsReproducible(t *testing.T) {
	requireInstall(t)
	for _, program := range []string{"mvn", "unzip", "zip"} {
		need.Program(t, program)
	}
	const build = "make dist KAFKA=1 PLATFORMS='linux/arm64 windows/amd64'"
	first := cloneOfHead(t, "022")
	first.run("sh", "-ec", build)

	second := cloneOfHead(t, "077", "--depth=1")
	second.run("git", "tag", "v"+version.Release)
	write(t, filepath.Join(second.dir, "untracked.md"), "")
	second.env = []string{"TZ=Pacific/Kiritimati", "LC_ALL=C.UTF-8", "USER=other", "LOGNAME=other", "TMPDIR=" + t.TempDir()}
	second.run("sh", "-ec", "umask 077; "+build)

	want := read(t, filepath.Join(first.dir, "dist/SHA256SUMS"))
	if got := read(t, filepath.Join(second.dir, "dist/SHA256SUMS")); got != want {
		t.Errorf("the first clone built:\n%s\nand the second:\n%s", want, got)
	}
}

// TestCompilerIsReproducible compiles everything again, since the clones of the test above share Go's build cache.
func TestCompilerIsReproducible(t *testing.T) {
	requireInstall(t)
	build := func(env ...string) string {
		sh := cloneOfHead(t, "022")
		sh.env = append(env, "GOOS=linux", "GOARCH=arm64", "GOTOOLCHAIN="+sh.run(toolchainScript))
		sh.run("tools/dist/build.sh", "bin")
		return sh.run("sha256sum", "bin/dsvnode", "bin/dsvkeeper", "bin/dsvctl")
	}
	if cached, fresh := build(), build("GOCACHE="+t.TempDir()); cached != fresh {
		t.Errorf("with the shared cache, the programs are:\n%s\nand with an empty one:\n%s", cached, fresh)
	}
}
