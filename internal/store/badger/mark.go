package badger

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/dsvault/dsv/internal/disk"
)

const (
	markName = "CLEAN" // see doc.go
	lockName = "STORE.LOCK"
	markForm = "dsv store 1, closed at commit %d, mark made at %s\n"
)

// takeMark removes the clean mark, durably. It returns its commit, and reports whether there was a mark
// that is no copy: a directory from a backup lacks what was stored since.
func takeMark(dir string) (newest uint64, clean bool, err error) {
	path := filepath.Join(dir, markName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, disk.SyncDir(dir)
	}
	if err != nil {
		return 0, false, err
	}
	mark, err := io.ReadAll(f)
	_, _ = fmt.Sscanf(string(mark), markForm, &newest, new(string)) // the next line judges it
	clean = string(mark) == fmt.Sprintf(markForm, newest, born(f))
	return newest, clean, errors.Join(err, f.Close(), os.Remove(path), disk.SyncDir(dir))
}

// home is what Store.Home returns. The machine has no name in some containers.
func home(lock string) (string, error) {
	f, err := os.Open(lock)
	if err != nil {
		return "", err
	}
	machine, _ := os.ReadFile("/etc/machine-id")
	return fmt.Sprintf("%s on %s", born(f), bytes.TrimSpace(machine)), f.Close()
}

// Gone reports whether the files of the open store were deleted or moved, also if a copy has taken their place.
func (s *Store) Gone() bool { return s.floor.gone() }

func (f *floor) gone() bool {
	if f.lock == nil {
		return false
	}
	now, err := os.Stat(filepath.Join(f.named, lockName))
	return errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(now, f.lock)
}

// writeMark writes the clean mark.
func writeMark(dir string, newest uint64) error {
	f, err := renameio.NewPendingFile(filepath.Join(dir, markName), renameio.WithPermissions(0o600), renameio.WithTempDir(dir))
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	if _, err = fmt.Fprintf(f, markForm, newest, born(f.File)); err == nil {
		err = f.CloseAtomicallyReplace()
	}
	return errors.Join(err, disk.SyncDir(dir))
}
