package install

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/version"
)

// TestRelease builds the release for this machine, and installs its Debian package and its archive into temporary
// folders. Nothing else on the machine changes.
func TestRelease(t *testing.T) {
	requireInstall(t)
	dist := t.TempDir()
	// dist.sh must apply the patch itself, as when it is run by hand.
	plain := shell{t: t, dir: checkout(t)}.run("third_party/badger.sh", "plain")
	build := shell{t, checkout(t), []string{"PLATFORMS=linux/" + runtime.GOARCH, "GOFLAGS=" + plain}}
	build.run("tools/dist/dist.sh", dist)
	shell{t: t, dir: dist}.run("sha256sum", "--check", "SHA256SUMS")
	deb := onlyFile(t, dist, "dsv_"+version.Release+"_*.deb")

	t.Run("package", func(t *testing.T) {
		got := shell{t: t}.run("dpkg-deb", "--field", deb, "Version")
		if want := "1:" + strings.ReplaceAll(version.Release, "-", "~") + "+"; !strings.HasPrefix(got, want) {
			t.Errorf("the package has the version %s, want one that begins with %s", got, want)
		}
		root := t.TempDir()
		shell{t: t, dir: root}.run("dpkg", "--extract", deb, root)
		checkUnpacked(t, filepath.Join(root, "usr/bin"), filepath.Join(root, "usr/share/doc/dsv"))
		for _, name := range []string{
			"etc/needrestart/conf.d/dsv.conf",
			"lib/systemd/system/dsvnode.service",
			"lib/systemd/system/dsv-unseal@.service",
			"usr/lib/sysusers.d/dsv.conf",
			"usr/share/doc/dsv/copyright",
			"usr/share/man/man1/dsvctl.1.gz",
		} {
			if _, err := os.Stat(filepath.Join(root, name)); err != nil {
				t.Error(err)
			}
		}
	})
	t.Run("guide", func(t *testing.T) {
		s := newSite(t)
		s.run("cp", deb, "dsv.deb")
		s.follow(guideCommands(t))
		if _, err := os.Stat(s.path(host(1), "etc/systemd/system/dsvnode.service")); err == nil {
			t.Error("dsvctl install has hidden the package's unit behind one of its own")
		}
	})
	t.Run("upgrade", func(t *testing.T) { testUpgrade(t, deb) })
	t.Run("archive", func(t *testing.T) {
		root := unpack(t, onlyFile(t, dist, "dsv_"+version.Release+"_linux_*.tar.gz"))
		checkUnpacked(t, root, root)
	})
}

// unpack returns a new folder with the files of a release's archive.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	root := t.TempDir()
	shell{t: t, dir: root}.run("tar", "--strip-components=1", "-xzf", archive)
	return root
}

// checkUnpacked checks the programs in the folder bin, and the documents in the folder docs.
func checkUnpacked(t *testing.T, bin, docs string) {
	t.Helper()
	var modules []string
	for _, program := range []string{"dsvnode", "dsvkeeper", "dsvctl"} {
		info, err := buildinfo.ReadFile(filepath.Join(bin, program))
		must(t, err)
		withGo(t, info.GoVersion).run(toolchainScript, "check")
		for _, dependency := range info.Deps {
			modules = append(modules, dependency.Path+"@"+dependency.Version)
		}
	}
	checkNotices(t, docs, modules)
	checkManual(t, docs)
	checkVersion(t, bin)
	checkBadger(t, bin, "patched")
	typeReadme(t, bin)
}

func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	must(t, err)
	if len(found) != 1 {
		t.Fatalf("found %q, want one file that matches %s", found, pattern)
	}
	return found[0]
}
