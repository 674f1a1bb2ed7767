package badger

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/disk"
)

// The package comment describes these files.
const (
	markName = "CLEAN"
	lockName = "STORE.LOCK"
	markForm = "dsv store 1, closed at commit %d, mark made at %s\n"
)

// takeMark removes the clean mark durably, and returns the commit that it names. The result clean is false if there
// was no mark or only a copy of one, since a copied directory lacks what was stored after the copy.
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
	_, _ = fmt.Sscanf(string(mark), markForm, &newest, new(string)) // A malformed mark fails the comparison below.
	clean = string(mark) == fmt.Sprintf(markForm, newest, disk.Born(f))
	return newest, clean, errors.Join(err, f.Close(), os.Remove(path), disk.SyncDir(dir))
}

// locationID identifies a directory by its lock file and its machine.
func home(lock string) (string, error) {
	f, err := os.Open(lock)
	if err != nil {
		return "", err
	}
	machine, _ := os.ReadFile("/etc/machine-id") // Some containers have none.
	return fmt.Sprintf("%s on %s", disk.Born(f), bytes.TrimSpace(machine)), f.Close()
}

// Gone implements store.Backend. It is also true if a copy has taken the place of the files.
func (s *Store) Gone() bool { return s.floor.gone() }

func (f *floor) gone() bool {
	if f.lock == nil {
		return false
	}
	current, err := os.Stat(filepath.Join(f.configuredDir, lockName))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(current, f.lock)
}

// writeMark writes the clean mark atomically and durably.
func writeMark(dir string, newest uint64) error {
	path := filepath.Join(dir, markName)
	f, err := disk.NewPending(path, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	_, err = fmt.Fprintf(f, markForm, newest, disk.Born(f.File))
	if err == nil {
		err = f.CloseAtomicallyReplace()
	}
	return errors.Join(err, disk.SyncDir(dir))
}
