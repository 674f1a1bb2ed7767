package outfile

import "golang.org/x/sys/unix"

// mounted reports whether a file is a mount of its own, as containers have it: no
// other file can take its place.
func mounted(path string) bool {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &s)
	return err == nil && s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
