package disk

import (
	"syscall"
	"testing"
)

// Small returns an empty directory on a tmpfs with these options, such as "size=8k". Without root it skips the test.
func Small(t *testing.T, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skip("it takes root to make a small disk: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, 0) })
	return dir
}
