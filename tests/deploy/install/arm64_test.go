package install

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

// TestArm64 runs the programs of the archive for arm64 under QEMU. Scripts start them, so the kernel needs no binfmt entry.
func TestArm64(t *testing.T) {
	requireInstall(t)
	qemu := need.Program(t, "qemu-aarch64")
	dist := t.TempDir()
	shell{t, checkout(t), []string{"PLATFORMS=linux/arm64"}}.run("tools/dist/dist.sh", dist)
	unpacked := unpack(t, onlyFile(t, dist, "dsv_*_linux_arm64.tar.gz"))

	bin := t.TempDir()
	for _, program := range []string{"dsvnode", "dsvkeeper", "dsvctl"} {
		script := fmt.Sprintf("#!/bin/sh\nexec '%s' '%s' \"$@\"\n", qemu, filepath.Join(unpacked, program))
		write(t, filepath.Join(bin, program), script)
	}
	checkVersion(t, bin)
	checkBadger(t, bin, "patched")
	typeReadme(t, bin)
}
