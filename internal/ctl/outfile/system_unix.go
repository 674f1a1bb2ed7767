//go:build unix

package outfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// IsReserved reports whether the system would give a file of this name another name, or take it for a device.
func IsReserved(string) bool { return false }

func stat(path string) (fs.FileInfo, error) { return os.Stat(path) }

// absolute makes a path absolute without cleaning it: after a link, .. leads elsewhere than the text suggests.
func absolute(name string) string {
	if here, err := os.Getwd(); err == nil && !filepath.IsAbs(name) {
		return here + "/" + name
	}
	return name
}

func isProcessFile(path string) bool {
	return strings.HasPrefix(path, "/proc/") || strings.HasPrefix(path, "/dev/fd/")
}

// ownDescriptor returns the file descriptor of this process that path stands for.
func ownDescriptor(path string) (fd int, ok bool) {
	dir, base := filepath.Split(path)
	fd, err := strconv.Atoi(base)
	return fd, err == nil && (dir == "/dev/fd/" || dir == "/proc/"+strconv.Itoa(os.Getpid())+"/fd/")
}

func duplicate(fd int, name string) (*os.File, error) {
	fd, err := syscall.Dup(fd)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// replaceable reports whether all users of a file would see a new file that replaces it.
func replaceable(path string, file fs.FileInfo) bool {
	return !mounted(path) && file.Sys().(*syscall.Stat_t).Nlink == 1
}

func openInPlace(path string, _ fs.FileMode) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|syscall.O_NOFOLLOW, 0)
}

func describeAccess(file fs.FileInfo) string { return fmt.Sprintf("mode %04o", file.Mode().Perm()) }
