//go:build unix

package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/google/renameio/v2"
)

// Pending is a hidden file that takes the place of another when it is complete.
type Pending = renameio.PendingFile

// NewPending creates the replacement for a file, beside it. The umask is ignored.
func NewPending(path string, mode fs.FileMode) (*Pending, error) {
	return renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithStaticPermissions(mode))
}

// CreateNew makes a file that does not exist, and opens it for writing.
func CreateNew(path string, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
}

// MkdirPrivate is os.MkdirTemp. No other user can read the files that are made in the new folder.
func MkdirPrivate(parent, prefix string) (string, error) { return os.MkdirTemp(parent, prefix) }

// Perm returns the permission bits of the file with this path and info.
func Perm(_ string, info fs.FileInfo) fs.FileMode { return info.Mode().Perm() }

// PermOf is Perm for an open file.
func PermOf(_ *os.File, info fs.FileInfo) fs.FileMode { return info.Mode().Perm() }

// Owner returns the user and the group of a file.
func Owner(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}

// MakePrivateCommand returns what a user types to close a file to others.
func MakePrivateCommand(path string) string { return "chmod 600 " + path }
