package disk

import (
	"syscall"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

// Small returns an empty directory on a tmpfs with these options, such as "size=8k". Without root it ends the test.
func Small(t *testing.T, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		need.Missing(t, "root, to make a small disk: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, 0) })
	return dir
}
