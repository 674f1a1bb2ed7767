package main

import (
	"path/filepath"

	"github.com/dsvault/dsv/tests/kit/disk"
)

// newDisk makes a small disk and mounts it.
func (d *drill) newDisk(at string, size int64) error {
	k := &disk.Volume{Image: filepath.Join(d.dir, filepath.Base(at)+".image"), At: at}
	d.disks = append(d.disks, k)
	return k.Make(size)
}
