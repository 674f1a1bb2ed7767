package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const toolchainScript = "tools/toolchain.sh"

// fakeGo tells its version and its toolchain. Any other call fails, and names the toolchain that would have run it.
const fakeGo = `#!/bin/sh
case $* in
"env GOVERSION") echo "$FAKE_VERSION" ;;
"env GOTOOLCHAIN") echo "$GOTOOLCHAIN" ;;
*)
	echo "go runs as $GOTOOLCHAIN" >&2
	exit 1
	;;
esac
`

// withGo returns a shell in the checkout whose go command claims to have a version.
func withGo(t *testing.T, version string) shell {
	t.Helper()
	bin := t.TempDir()
	write(t, filepath.Join(bin, "go"), fakeGo)
	return shell{t, checkout(t), []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "GOTOOLCHAIN=local", "FAKE_VERSION=" + version}}
}

func TestReleasesReplaceAnUnpatchedGo(t *testing.T) {
	for _, version := range []string{"go1.26.20", "go1.27.4", "go1.28rc1", "go1.28-devel_0123abc"} {
		sh := withGo(t, version)
		sh.fails("go runs as go1.27.5", "tools/dist/dist.sh", t.TempDir())
		sh.fails("go runs as go1.27.5", "tools/vulncheck.sh")
		sh.fails(version+" lacks security fixes", "tools/dist/build.sh", t.TempDir())
	}
}

func TestReleasesKeepAPatchedGo(t *testing.T) {
	for _, version := range []string{"go1.27.5", "go1.27.11-X:nodwarf5", "go1.28.0"} {
		sh := withGo(t, version)
		sh.fails("go runs as local", "tools/dist/dist.sh", t.TempDir())
		sh.fails("go runs as local", "tools/vulncheck.sh")
		sh.fails("go runs as local", "tools/dist/build.sh", t.TempDir())
	}
}

func TestSecurityPolicyNamesThePatchedGo(t *testing.T) {
	script := read(t, filepath.Join(checkout(t), toolchainScript))
	patched := regexp.MustCompile(`(?m)^patched="(.+)"$`).FindStringSubmatch(script)
	if patched == nil {
		t.Fatalf("%s has no list of patched releases", toolchainScript)
	}
	want := "Before " + strings.ReplaceAll(patched[1], " ", " and ") + ","
	if !strings.Contains(read(t, filepath.Join(checkout(t), "SECURITY.md")), want) {
		t.Errorf("SECURITY.md does not say %q", want)
	}
}
