//go:build !linux

package badger

import (
	"errors"
	"os"
)

// ownSync is false, so Badger syncs at every commit, even for CommitNoSync. Outside Linux a
// sync of a file need not include what was written through a memory map.
const ownSync = false

func fdatasync(f *os.File) error { return f.Sync() }

func fallocate(*os.File, int64) error { return errors.ErrUnsupported }

// pin returns dir itself, since only Linux has paths that follow an open directory.
func pin(dir string) (path string, unpin func()) { return dir, func() {} }
