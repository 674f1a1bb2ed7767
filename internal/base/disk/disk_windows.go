package disk

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/windows"
)

const errLocked = windows.ERROR_LOCK_VIOLATION

func lockFile(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
}

func unlockFile(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, new(windows.Overlapped))
}

// SyncDir does nothing, since Windows has no such call. A [Pending] file writes its new name through instead.
func SyncDir(string) error { return nil }

// Free returns how many bytes this user can still write into a directory.
func Free(dir string) (int64, error) {
	var free uint64
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	}
	return int64(free), pathError("statfs", dir, err)
}

// LacksInodes is false, since NTFS has no fixed number of files.
func LacksInodes(string) bool { return false }

// Allocated returns the size of a file.
func Allocated(info fs.FileInfo) int64 { return info.Size() }

// Exists returns nil if there is such a file.
func Exists(path string) error {
	_, err := os.Stat(path)
	return err
}

func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// RemoveAll is os.RemoveAll for a private folder. If that fails, as it does under Wine, it removes each file by name.
func RemoveAll(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	var paths []string
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	})
	for _, path := range slices.Backward(paths) {
		err = cmp.Or(err, os.Remove(path))
	}
	return err
}
