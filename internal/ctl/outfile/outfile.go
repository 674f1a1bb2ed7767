// Package outfile writes files that hold secrets: completely or not at all, readable only by their owner, and never
// through a link that another user has planted.
package outfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// File is a file that is ready to be written: it is open, and its space is reserved, so that Commit is unlikely to fail.
// Until Commit, the file keeps its old content.
type File struct {
	name         string
	temp         *disk.Pending // is created beside the resolved file, and replaces it; nil if f is written in place
	f            *os.File
	size         int64       // the original size of f; -1 for a device or a pipe
	mode         fs.FileMode // to set on f; 0 keeps its mode
	preparedInfo fs.FileInfo // of name at the end of Prepare; nil if it did not exist
}

// Prepare opens the file name and reserves size bytes. If mode is 0, a new file gets 0600 and an
// existing file keeps its mode. An existing file always keeps its owner.
// - is standard output.
func Prepare(ctx context.Context, name string, size int, mode fs.FileMode) (*File, error) {
	if name == "-" {
		name = "/dev/stdout"
	}
	t, err := open(ctx, name, mode)
	if err != nil {
		return nil, err
	}
	if err := t.reserve(size); err != nil {
		t.Discard()
		return nil, WriteError(name, err)
	}
	t.preparedInfo, _ = os.Stat(name)
	return t, nil
}

// reserve grows a regular file to size with empty lines, so that a full disk cannot cut its new content off.
func (t *File) reserve(size int) (err error) {
	if room := int64(size) - t.size; t.size >= 0 && room > 0 {
		_, err = t.f.WriteAt(bytes.Repeat([]byte("\n"), int(room)), t.size)
	}
	return err
}

func open(ctx context.Context, name string, mode fs.FileMode) (*File, error) {
	path, process, untrusted := Resolve(name)
	t := &File{name: name}
	was, err := os.Lstat(path) // Check the file that is written, since name may refer to another one by now.
	if process {
		was, err = stat(path)
	}
	switch {
	case untrusted || err == nil && !process && isUntrusted(path, was):
		return nil, dsv.Invalid("", name+" belongs to another user, in a directory where anybody can create files: name another file")
	case errors.Is(err, fs.ErrNotExist):
		was = nil
	case err != nil:
		return nil, WriteError(name, err)
	case was.IsDir():
		return nil, dsv.Invalid("", name+" is a directory: name a file")
	case was.Mode()&fs.ModeSymlink != 0:
		return nil, WriteError(name, syscall.ELOOP)
	case process || !was.Mode().IsRegular():
		t.size = -1
		// Opening it again would give us a separate file offset, and the shell's next write would overwrite ours.
		if fd, ok := ownDescriptor(path); ok {
			t.f, err = duplicate(fd, name)
			return t, WriteError(name, err)
		}
		t.f, err = terminal.Await(ctx, func() (*os.File, error) { return os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0) }) // a named pipe waits for its reader
		return t, WriteError(name, err)
	case mode == 0:
		mode = disk.Perm(path, was)
	}
	mode = cmp.Or(mode, 0o600)
	if was == nil || replaceable(path, was) {
		t.temp, err = disk.NewPending(path, mode)
		if err == nil && (was == nil || t.keepOwner(was)) {
			t.f = t.temp.File
			return t, nil
		}
		if err == nil {
			_ = t.temp.Cleanup()
			t.temp = nil
		} else if was == nil {
			return nil, WriteError(name, err)
		}
	}
	// Write in place: the file has other hard links, is a mount point, or its directory or owner is not ours.
	if mode != disk.Perm(path, was) {
		t.mode = mode
	}
	if t.f, err = openInPlace(path, mode); err != nil {
		return nil, WriteError(name, err)
	}
	t.size = was.Size()
	return t, nil
}

// isUntrusted reports whether another user may have created a file or link in order to read what is written to it.
// The rule is that of Linux's fs.protected_regular and fs.protected_symlinks.
func isUntrusted(path string, file fs.FileInfo) bool {
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil || dir.Mode()&fs.ModeSticky == 0 || dir.Mode()&0o002 == 0 {
		return false
	}
	owner, _ := disk.Owner(file)
	dirOwner, _ := disk.Owner(dir)
	return owner != os.Geteuid() && owner != dirOwner
}

// CheckPrivate refuses an existing file that others can read, since secrets must not go into it.
// unless is appended to the error, and says how to allow it anyway.
func CheckPrivate(name, unless string) error {
	_, process, _ := Resolve(name)
	was, err := os.Stat(name)
	if err != nil || process || !was.Mode().IsRegular() || disk.Perm(name, was)&0o044 == 0 {
		return nil
	}
	return dsv.Invalid("", fmt.Sprintf("%s can be read by others (%s), and would hold secrets: %s first%s",
		name, describeAccess(was), disk.MakePrivateCommand(name), unless))
}

// IsStream reports whether name is a pipe, or an open file of a process like /dev/stdout. Writing to it replaces nothing.
func IsStream(name string) bool {
	_, process, _ := Resolve(name)
	info, err := os.Stat(name)
	return err == nil && (process || info.Mode()&fs.ModeNamedPipe != 0)
}

// OthersCanRead reports whether f is a regular file that is not private.
func OthersCanRead(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular() && disk.PermOf(f, info)&0o044 != 0
}

// WriteError converts an error of writing for the user, with the file name that they gave. It returns nil for nil.
func WriteError(name string, err error) error {
	if err == nil || errors.Is(err, terminal.ErrInterrupted) {
		return err
	}
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		err = p.Err
	}
	return dsv.Invalid("", name+" cannot be written: "+err.Error())
}

// keepOwner gives the new file the owner of the old one, and reports whether that worked.
func (t *File) keepOwner(was fs.FileInfo) bool {
	now, err := t.temp.Stat()
	if err != nil {
		return false
	}
	uid, gid := disk.Owner(was)
	newUID, newGID := disk.Owner(now)
	return uid == newUID && gid == newGID || t.temp.Chown(uid, gid) == nil
}

// Resolve returns the path of name with all links resolved, whether or not it exists.
// process reports that it is an open file of a process, like /dev/stdout.
// untrusted reports that another user may have planted it, or a link that leads to it.
func Resolve(name string) (path string, process, untrusted bool) {
	path = absolute(name)
	for range 40 { // as many as Linux follows
		dir, base := filepath.Split(path)
		if dir, err := filepath.EvalSymlinks(dir); err == nil {
			path = filepath.Join(dir, base)
		}
		if isProcessFile(path) {
			return path, true, untrusted
		}
		link, err := os.Lstat(path)
		if err != nil {
			break
		}
		untrusted = untrusted || isUntrusted(path, link)
		to, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(to) {
			to = filepath.Dir(path) + "/" + to
		}
		path = to
	}
	return path, false, untrusted
}

// Same reports whether two names refer to one file, whether or not it exists.
func Same(a, b string) bool {
	x, err1 := stat(a)
	y, err2 := stat(b)
	if err1 == nil && err2 == nil {
		return x.Mode().IsRegular() && os.SameFile(x, y)
	}
	p, _, _ := Resolve(a)
	q, _, _ := Resolve(b)
	between, _ := filepath.Rel(p, q) // It ignores case on Windows.
	return between == "."
}

// Commit writes b as the whole content, and closes the file.
func (t *File) Commit(b []byte) error {
	defer t.Discard()
	var err error
	if t.size < 0 {
		_, err = t.f.Write(b)
		return WriteError(t.name, errors.Join(err, t.f.Close()))
	}
	if t.temp == nil {
		holdOffReaders(t.f)
		err = t.reserve(len(b))
	}
	if err == nil && t.mode != 0 {
		err = t.f.Chmod(t.mode)
	}
	if err == nil {
		_, err = t.f.WriteAt(b, 0)
	}
	if err == nil {
		err = t.f.Truncate(int64(len(b)))
	}
	if err == nil && t.temp != nil {
		err = t.temp.CloseAtomicallyReplace()
	} else if err == nil {
		err = errors.Join(t.f.Sync(), t.f.Close())
	}
	return WriteError(t.name, err)
}

// CommitUnlessChanged is Commit for a file that somebody may have saved since Prepare. Such a file stays as it was saved,
// and changed is true.
func (t *File) CommitUnlessChanged(b []byte) (changed bool, err error) {
	if now, _ := os.Stat(t.name); t.size < 0 || now == nil || t.preparedInfo != nil && now.ModTime().Equal(t.preparedInfo.ModTime()) {
		return false, t.Commit(b)
	}
	t.size = -1 // Otherwise Discard would truncate what was saved.
	return true, nil
}

// Name returns the name that Prepare got, or /dev/stdout.
func (t *File) Name() string { return t.name }

// Stream returns the open file if that is a device, a pipe or a file of a process, like /dev/stdout. Such a file is appended
// to, and its mode is not ours to choose. For any other file it returns nil.
func (t *File) Stream() *os.File {
	if t.size >= 0 {
		return nil
	}
	return t.f
}

// Discard leaves the file as it was, unless it was committed. t may be nil.
func (t *File) Discard() {
	switch {
	case t == nil:
	case t.temp != nil:
		_ = t.temp.Cleanup()
	case t.size >= 0:
		_ = t.f.Truncate(t.size) // After Commit the file is closed, so this fails harmlessly.
		fallthrough
	default:
		_ = t.f.Close()
	}
}
