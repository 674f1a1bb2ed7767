package outfile

import "golang.org/x/sys/unix"

// mounted reports whether a file is a mount point, as is common in containers. No other file can replace it.
func mounted(path string) bool {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &s)
	return err == nil && s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
