package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// Pending is a file that takes the place of another when it is complete.
type Pending struct {
	*os.File
	path     string
	replaced bool
}

// NewPending creates the replacement for a file, beside it. If the mode allows access by others, it gets the access
// list of the old file, or else that of the folder.
func NewPending(path string, mode fs.FileMode) (*Pending, error) {
	access, err := accessFor(mode)
	if access == nil && err == nil && OpenToOthers(path) {
		access, err = accessOf(path)
	}
	if err != nil {
		return nil, err
	}
	f, err := create(tempName(filepath.Dir(path), "."+filepath.Base(path)), access)
	if err != nil {
		return nil, err
	}
	return &Pending{File: f, path: path}, nil
}

func tempName(dir, prefix string) string {
	return filepath.Join(dir, fmt.Sprintf("%s%019d", prefix, rand.Int64()))
}

// Cleanup removes the file, unless it has taken its place.
func (p *Pending) Cleanup() error {
	if p.replaced {
		return nil
	}
	_ = p.Close()
	return os.Remove(p.Name())
}

// CloseAtomicallyReplace puts the file in its place. Windows refuses that while a reader or a virus scanner has one of
// the two files open, so it tries for two seconds.
func (p *Pending) CloseAtomicallyReplace() error {
	from, errFrom := longName(p.Name())
	to, errTo := longName(p.path)
	if err := errors.Join(errFrom, errTo, p.Sync(), p.Close()); err != nil {
		return err
	}
	deadline := time.Now().Add(2 * time.Second)
	for {
		err := windows.MoveFileEx(from, to, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
		mayBeOpen := errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_SHARING_VIOLATION)
		if !mayBeOpen {
			p.replaced = err == nil
			return pathError("replace", p.path, err)
		}
		if time.Now().After(deadline) {
			return pathError("replace", p.path, fmt.Errorf("it is read-only, or another program has it open: %w", err))
		}
		time.Sleep(20 * time.Millisecond)
	}
}
