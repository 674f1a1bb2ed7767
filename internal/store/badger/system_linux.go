package badger

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ownSync is true if the store syncs Badger's files itself. On Linux a sync
// of a file includes what was written through any memory map (fsync(2), msync(2)).
const ownSync = true

// fdatasync makes a file's contents, and what is needed to find them, durable.
func fdatasync(f *os.File) error {
	err := error(syscall.EINTR)
	for errors.Is(err, syscall.EINTR) {
		err = syscall.Fdatasync(int(f.Fd()))
	}
	return os.NewSyscallError("fdatasync", err)
}

// fallocate gives a file the blocks for its first bytes.
func fallocate(f *os.File, bytes int64) error {
	return os.NewSyscallError("fallocate", syscall.Fallocate(int(f.Fd()), 0, 0, bytes))
}

// pin returns a path that leads to the same directory until unpin is called, even if the directory is moved or a disk
// is mounted over it. Badger creates and deletes files by path, and would otherwise damage the store on that disk.
// Without /proc, pin returns dir itself.
func pin(dir string) (path string, unpin func()) {
	fd, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return dir, func() {}
	}
	path = fmt.Sprint("/proc/self/fd/", fd)
	if unix.Access(path, unix.W_OK) != nil {
		path = dir
	}
	return path, func() { _ = unix.Close(fd) }
}
