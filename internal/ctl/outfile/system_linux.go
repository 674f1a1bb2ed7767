package outfile

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// mounted reports whether a file is a mount point, as is common in containers. No other file can replace it.
func mounted(path string) bool {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &s)
	return err == nil && s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// holdOffReaders makes all who open a file wait until f is closed. The kernel grants that lease only to the owner, and
// only while nobody else has the file open. A program that keeps it open must not prevent all updates, so the file is
// written without a lease after a second.
func holdOffReaders(f *os.File) {
	for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != unix.EAGAIN {
			return
		}
	}
}
