package install

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/version"
)

func headCommit(t *testing.T) string {
	t.Helper()
	return shell{t: t, dir: checkout(t)}.run("git", "rev-parse", "HEAD")
}

// buildVersion returns what each build of the last commit must call itself.
func buildVersion(t *testing.T) string {
	t.Helper()
	return version.Release + "+" + headCommit(t)[:12]
}

// checkVersion checks that all programs in the folder bin tell their release and their commit.
func checkVersion(t *testing.T, bin string) {
	t.Helper()
	for _, program := range []string{"dsvnode", "dsvkeeper", "dsvctl"} {
		said := shell{t: t, dir: bin}.run(filepath.Join(bin, program), "version")
		if want := buildVersion(t); !strings.Contains(said, " "+want) {
			t.Errorf("%s version printed %q, want %s in it", program, said, want)
		}
	}
}

// TestSourceArchive builds the last commit without its repository, by the script that also builds the image.
func TestSourceArchive(t *testing.T) {
	requireInstall(t)
	sh := shell{t: t, dir: t.TempDir()}
	sh.run("git", "-C", checkout(t), "archive", "-o", filepath.Join(sh.dir, "dsv.tar"), "HEAD")
	sh.run("tar", "-xf", "dsv.tar")
	bin := t.TempDir()
	sh.env = []string{"GOTOOLCHAIN=" + sh.run(toolchainScript)}
	sh.run("tools/dist/build.sh", bin)
	checkVersion(t, bin)
	checkBadger(t, bin, "patched")
}
