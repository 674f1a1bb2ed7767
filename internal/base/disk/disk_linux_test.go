package disk_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/internal/base/disk"
	testdisk "github.com/dsvault/dsv/tests/kit/disk"
)

// Badger needs new files all the time. Without inodes a node said HEALTHY until it died.
func TestADiskWithoutInodesIsFull(t *testing.T) {
	dir := testdisk.Small(t, "size=1m,nr_inodes=100")
	if free, err := disk.Free(dir); free != 1<<20 {
		t.Errorf("with inodes, %d bytes are free: %v", free, err)
	}
	for i := range 90 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if free, err := disk.Free(dir); free != 0 || err != nil {
		t.Errorf("without, %d bytes are free: %v", free, err)
	}
}
