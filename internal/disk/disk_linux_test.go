package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Badger needs new files all the time. Without inodes a node said HEALTHY until it died.
func TestADiskWithoutInodesIsFull(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m,nr_inodes=100"); err != nil {
		t.Skip("it takes root to make a small disk: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, 0) })
	if free, err := Free(dir); free != 1<<20 {
		t.Errorf("with inodes, %d bytes are free: %v", free, err)
	}
	for i := range 90 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if free, err := Free(dir); free != 0 || err != nil {
		t.Errorf("without, %d bytes are free: %v", free, err)
	}
}
