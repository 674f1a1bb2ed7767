package outfile

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// Direct is a pipe, or a file that only its owner can read. Unlike a File it has no temporary file, is no terminal or
// other device, and replaces nothing.
type Direct struct {
	name    string
	f       *os.File
	opened  bool // by OpenDirect, so Discard must close it
	created bool // by OpenDirect, so Discard must remove it unless it was written
}

// OpenDirect makes a new file of mode 0600, or opens a pipe. The name "" or "-" stands for stdout, which may also be a
// private file.
func OpenDirect(ctx context.Context, name string, stdout io.Writer) (*Direct, error) {
	if name == "" || name == "-" {
		f, _ := stdout.(*os.File)
		info, err := f.Stat()
		if err != nil {
			return nil, WriteError("standard output", err)
		}
		return &Direct{name: "standard output", f: f}, checkDirect("standard output", info, disk.PermOf(f, info), true)
	}

	f, err := disk.CreateNew(name, 0o600)
	d := &Direct{name: name, f: f, opened: true, created: err == nil}
	if errors.Is(err, fs.ErrExist) {
		d.f, err = openPipe(ctx, name)
	} else {
		err = WriteError(name, err)
	}
	if err != nil {
		return nil, err
	}
	// A file system without modes makes a new file readable for all, and the name may refer to another file by now.
	info, err := d.f.Stat()
	if err == nil {
		_, inherited, _ := Resolve(name)
		err = checkDirect(name, info, disk.PermOf(d.f, info), inherited)
	}
	if err != nil {
		d.Discard()
		return nil, err
	}
	return d, nil
}

func openPipe(ctx context.Context, name string) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return nil, dsv.Invalid("", name+" exists, and is not a pipe: name a new file")
	}
	_, inherited, _ := Resolve(name)
	if err := checkDirect(name, info, disk.Perm(name, info), inherited); err != nil {
		return nil, err
	}
	f, err := terminal.Await(ctx, func() (*os.File, error) { return os.OpenFile(name, os.O_WRONLY, 0) }) // It waits for a reader.
	return f, WriteError(name, err)
}

// checkDirect refuses all but a private file or pipe.
// A pipe or socket that the process has inherited always counts, since its owner and mode say nothing about who reads it.
func checkDirect(name string, info fs.FileInfo, perm fs.FileMode, inherited bool) error {
	owner, _ := disk.Owner(info)
	isPipe := info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
	switch {
	case isPipe && inherited:
		return nil
	case !isPipe && !info.Mode().IsRegular():
		return dsv.Invalid("", name+" is a terminal or another device, so the value is not written to it: give --out FILE, or use a pipe")
	case perm&0o044 != 0:
		return dsv.Invalid("", name+" can be read by others, so the value is not written to it: give --out with a new file, or use a pipe")
	case isPipe && owner != os.Geteuid():
		return dsv.Invalid("", name+" is a pipe of another user: name another one")
	}
	return nil
}

// Commit writes b. After an error, Discard removes a file that OpenDirect has created.
func (d *Direct) Commit(ctx context.Context, b []byte) error {
	_, err := terminal.Await(ctx, func() (int, error) { return d.f.Write(b) }) // A pipe waits for its reader.
	if err == nil && d.created {
		err = cmp.Or(d.f.Sync(), d.f.Close())
	}
	if err == nil {
		d.created = false
	}
	return WriteError(d.name, err)
}

// Discard closes a file that OpenDirect has opened, and removes a new file unless it was committed.
func (d *Direct) Discard() {
	if d.opened {
		_ = d.f.Close()
	}
	if d.created {
		_ = os.Remove(d.name)
	}
}
