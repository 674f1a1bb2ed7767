//go:build unix

package disk

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/dsvault/dsv/internal/base/hook"
)

const errLocked = syscall.EWOULDBLOCK

func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

func unlockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }

// SyncDir makes the names of the files in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Free returns how many bytes an unprivileged process can still write into a directory. It is 0 if hardly an inode is left.
func Free(dir string) (int64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if lacksInodes(&st) || hook.DiskFull() {
		return 0, nil
	}
	return int64(st.Bavail) * int64(st.Bsize), nil
}

// LacksInodes reports whether fewer than 64 more files can be made in a directory.
func LacksInodes(dir string) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(dir, &st) == nil && lacksInodes(&st)
}

func lacksInodes(st *syscall.Statfs_t) bool {
	return st.Files > 0 && uint64(st.Ffree) < 64 // Some file systems count no inodes.
}

// Allocated returns how many bytes a file takes on the disk. For a sparse file that is less than its size.
func Allocated(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }

// Exists returns nil if there is such a file. It costs less than os.Stat.
func Exists(path string) error { return syscall.Access(path, 0) }

// RemoveAll is os.RemoveAll.
func RemoveAll(dir string) error { return os.RemoveAll(dir) }
