// Package disk has what every directory with data needs: a lock, names that survive a power
// cut, and how much room there is.
package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// ErrInUse says that somebody else has the lock.
var ErrInUse = errors.New("it is in use by another process")

// Lock makes a file and locks it until unlock is called or the process ends.
func Lock(path string) (unlock func() error, err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, ErrInUse
		}
		return nil, err
	}
	return func() error {
		// Explicitly: a child that is just being forked has the file open, too.
		return errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.Close())
	}, nil
}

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
	if LacksInodes(dir) {
		return 0, nil
	}
	return int64(st.Bavail) * int64(st.Bsize), nil
}

// LacksInodes reports whether fewer than 64 more files can be made in a directory.
func LacksInodes(dir string) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(dir, &st) == nil && st.Files > 0 && uint64(st.Ffree) < 64 // some file systems count no inodes
}

// Used returns how many bytes the files directly in a directory take on the disk. It leaves out those
// that it cannot look at.
func Used(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
	}
	return bytes
}

// Abs is filepath.Abs, but goes by the true working directory. $PWD may lead through a link, and .. behind
// that is another place. Without a working directory it returns path.
func Abs(path string) string {
	if here, err := syscall.Getwd(); err == nil && !filepath.IsAbs(path) {
		return filepath.Join(here, path)
	}
	return path
}
