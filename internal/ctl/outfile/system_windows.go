package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"

	"github.com/dsvault/dsv/internal/base/disk"
)

// IsReserved reports whether the system would give a file of this name another name, or take it for a device.
func IsReserved(name string) bool { return !filepath.IsLocal(name) || strings.HasSuffix(name, ".") }

// ownDescriptor returns the standard stream for its Unix name, since Windows has no names for them.
func ownDescriptor(path string) (f *os.File, ok bool) {
	switch filepath.ToSlash(path) {
	case "/dev/stdin":
		return os.Stdin, true
	case "/dev/stdout":
		return os.Stdout, true
	case "/dev/stderr":
		return os.Stderr, true
	}
	return nil, false
}

func isProcessFile(path string) bool {
	_, ok := ownDescriptor(path)
	return ok
}

func stat(path string) (fs.FileInfo, error) {
	if f, ok := ownDescriptor(path); ok {
		return f.Stat()
	}
	return os.Stat(path)
}

func absolute(name string) string {
	if isProcessFile(name) {
		return name
	}
	return disk.Abs(name)
}

func duplicate(f *os.File, name string) (*os.File, error) {
	var handle windows.Handle
	self := windows.CurrentProcess()
	err := windows.DuplicateHandle(self, windows.Handle(f.Fd()), self, &handle, 0, false, windows.DUPLICATE_SAME_ACCESS)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), name), nil
}

// replaceable reports whether all users of a file would see a new file that replaces it.
func replaceable(path string, _ fs.FileInfo) bool {
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	var info windows.ByHandleFileInformation
	return windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info) != nil || info.NumberOfLinks <= 1
}

// openInPlace refuses a file that would have to be made private, because os.Chmod changes no access control list.
func openInPlace(path string, mode fs.FileMode) (*os.File, error) {
	if mode&0o077 == 0 && disk.OpenToOthers(path) {
		return nil, errors.New("others can read it, and it cannot be replaced: run " + disk.MakePrivateCommand(path))
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

func describeAccess(fs.FileInfo) string { return "by its access control list" }

// holdOffReaders does nothing, since only Linux has leases.
func holdOffReaders(*os.File) {}
