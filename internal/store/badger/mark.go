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
	cleanMarkName   = "CLEAN"
	lockName        = "STORE.LOCK"
	cleanMarkFormat = "dsv store 1, closed at commit %d, mark made at %s\n"
)

// consumeCleanMark removes the clean mark durably, and returns the commit that it names. The result clean is false if there
// was no mark or only a copy of one, since a copied directory lacks what was stored after the copy.
func consumeCleanMark(dir string) (newest uint64, clean bool, err error) {
	path := filepath.Join(dir, cleanMarkName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, disk.SyncDir(dir)
	}
	if err != nil {
		return 0, false, err
	}
	mark, err := io.ReadAll(f)
	_, _ = fmt.Sscanf(string(mark), cleanMarkFormat, &newest, new(string)) // A malformed mark fails the comparison below.
	clean = string(mark) == fmt.Sprintf(cleanMarkFormat, newest, disk.FileID(f))
	return newest, clean, errors.Join(err, f.Close(), os.Remove(path), disk.SyncDir(dir))
}

// locationID identifies a directory by its lock file and its machine.
func locationID(lock string) (string, error) {
	f, err := os.Open(lock)
	if err != nil {
		return "", err
	}
	machine, _ := os.ReadFile("/etc/machine-id") // Some containers have none.
	return fmt.Sprintf("%s on %s", disk.FileID(f), bytes.TrimSpace(machine)), f.Close()
}

// Gone implements store.Backend. It is also true if a copy has taken the place of the files.
func (s *Store) Gone() bool { return s.space.gone() }

func (f *spaceGuard) gone() bool {
	if f.lock == nil {
		return false
	}
	current, err := os.Stat(filepath.Join(f.configuredDir, lockName))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(current, f.lock)
}

// writeCleanMark writes the clean mark atomically and durably.
func writeCleanMark(dir string, newest uint64) error {
	path := filepath.Join(dir, cleanMarkName)
	f, err := disk.NewPending(path, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	_, err = fmt.Fprintf(f, cleanMarkFormat, newest, disk.FileID(f.File))
	if err == nil {
		err = f.CloseAtomicallyReplace()
	}
	return errors.Join(err, disk.SyncDir(dir))
}
