package chain

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Volume is a flat directory. It is safe for concurrent use.
type Volume interface {
	// List returns the names of all files, sorted. It makes the directory if that is missing.
	List() ([]string, error)
	// Reserve makes a file of zeros in which a write needs no further space.
	Reserve(name string, size int64) error
	Open(name string) (File, error)
	Remove(name string) error
	// SyncNames makes the names of the files durable.
	SyncNames() error

	// Load returns a small file, and Store replaces one atomically and durably.
	Load(name string) ([]byte, error)
	Store(name string, content []byte) error
}

// File is an open file of a Volume.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Sync() error
	// CheckName fails if the file is no longer found under its name.
	CheckName() error
}

// Dir is a Volume on a disk. Its parent directory must exist.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// List implements Volume.
func (d Dir) List() (names []string, err error) {
	if err := os.Mkdir(string(d), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// Reserve implements Volume.
func (d Dir) Reserve(name string, size int64) error {
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = allocate(f, size)
	if errors.Is(err, errors.ErrUnsupported) {
		_, err = f.WriteAt(make([]byte, size), 0)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = d.Remove(name)
		return err
	}
	return nil
}

// Open implements Volume.
func (d Dir) Open(name string) (File, error) {
	f, err := os.OpenFile(d.path(name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return diskFile{f}, nil
}

// Remove implements Volume.
func (d Dir) Remove(name string) error { return os.Remove(d.path(name)) }

// SyncNames implements Volume.
func (d Dir) SyncNames() error {
	return errors.Join(disk.SyncDir(string(d)), disk.SyncDir(filepath.Dir(string(d))))
}

// Load implements Volume.
func (d Dir) Load(name string) ([]byte, error) { return os.ReadFile(d.path(name)) }

// Store implements Volume.
func (d Dir) Store(name string, content []byte) error {
	return identity.WriteAtomic(d.path(name), content, 0o600)
}

type diskFile struct{ *os.File }

func (f diskFile) CheckName() error {
	named, err := os.Stat(f.Name())
	if err != nil {
		return err
	}
	open, err := f.Stat()
	if err == nil && !os.SameFile(named, open) {
		return errors.New(f.Name() + " was replaced")
	}
	return err
}

// prefixed is the part of a Volume whose names begin with a prefix.
type prefixed struct {
	all    Volume
	prefix string
}

func (p prefixed) List() (names []string, err error) {
	all, err := p.all.List()
	for _, name := range all {
		if rest, ok := strings.CutPrefix(name, p.prefix); ok {
			names = append(names, rest)
		}
	}
	return names, err
}

func (p prefixed) Reserve(name string, size int64) error { return p.all.Reserve(p.prefix+name, size) }
func (p prefixed) Open(name string) (File, error)        { return p.all.Open(p.prefix + name) }
func (p prefixed) Remove(name string) error              { return p.all.Remove(p.prefix + name) }
func (p prefixed) SyncNames() error                      { return p.all.SyncNames() }
func (p prefixed) Load(name string) ([]byte, error)      { return p.all.Load(p.prefix + name) }
func (p prefixed) Store(name string, content []byte) error {
	return p.all.Store(p.prefix+name, content)
}
