package sealed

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

// cleanMarkText returns the content of the clean mark. It identifies its own file, so that a mark that was restored
// together with its database does not match.
func (s *Store) cleanMarkText(f *os.File, h *head) []byte {
	return fmt.Appendf(nil, "%s\nrows under %s, note made at %s\n", h.raw, s.sealer.prefix, disk.FileID(f))
}

// writeCleanMark notes a clean close at h. It need not be atomic, since a partial mark does not match.
func (s *Store) writeCleanMark(h *head) error {
	f, err := os.OpenFile(s.opt.CleanMark, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(s.cleanMarkText(f, h))
	return errors.Join(err, f.Sync(), f.Close(), disk.SyncDir(filepath.Dir(s.opt.CleanMark)))
}

// cleanMarkMatches reports whether the store was closed cleanly at h.
func (s *Store) cleanMarkMatches(h *head) bool {
	f, err := os.Open(s.opt.CleanMark)
	if err != nil {
		return false
	}
	defer f.Close()
	want := s.cleanMarkText(f, h)
	text, err := io.ReadAll(io.LimitReader(f, int64(len(want))+1))
	return err == nil && bytes.Equal(text, want)
}

// RemoveCleanMark durably removes the clean mark at path, if there is one. Call it when the node moves to another store.
func RemoveCleanMark(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, disk.SyncDir(filepath.Dir(path)))
}
