package badger

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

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

// born returns the number of a file and when it was made. No copy of it has both. It is "" where
// the file system does not tell.
func born(f *os.File) string {
	var st unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME|unix.STATX_INO, &st)
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("%s as file %d", time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)).UTC().Format(time.RFC3339Nano), st.Ino)
}

// pin returns a path that leads to this directory until unpin is called, also if it is moved, or a disk is mounted over it.
// Badger makes and deletes its files by their paths, and would do so in the store on that disk. Without /proc it returns dir.
func pin(dir string) (path string, unpin func()) {
	fd, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return dir, func() {}
	}
	if path = fmt.Sprint("/proc/self/fd/", fd); unix.Access(path, unix.W_OK) != nil {
		path = dir
	}
	return path, func() { _ = unix.Close(fd) }
}
