package auditcmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// sinkConfig configures a Sink.
type sinkConfig struct {
	Format Format
	// File is the file to which the lines are appended. It is opened for each page, so it may be renamed at any time.
	// If File is "", the lines go to Stream.
	File   string
	Stream io.Writer
	// CursorFile stores the progress. If it is "", the progress is not stored.
	CursorFile string
}

// progress is the content of a cursor file.
type progress struct {
	Cursor string `json:"cursor"`
	// Size is the size of the output when the cursor was stored. Anything beyond it was written just before a crash.
	Size *int64 `json:"size"`
	// Written has the ids of the audit records beyond Size, until the cursor has passed them.
	Written map[string]bool `json:"written,omitempty"`
}

// exportSink writes each page before it stores its cursor, so a crash leaves no gap. In a file it leaves no duplicate either.
// A stream may get the last page again.
type exportSink struct {
	cfg sinkConfig
	progress
	unlock func() error
}

// openSink continues where the cursor file says. It fails if another process uses that file.
func openSink(cfg sinkConfig) (*exportSink, error) {
	s := &exportSink{cfg: cfg, progress: progress{Size: new(int64(0))}, unlock: func() error { return nil }}
	if cfg.CursorFile == "" {
		return s, nil
	}
	unlock, err := disk.Lock(cfg.CursorFile + ".lock")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.CursorFile, err)
	}
	s.unlock = unlock
	if err := s.resume(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close unlocks the cursor file.
func (s *exportSink) Close() error { return s.unlock() }

// NextCursor returns the cursor with which to request the next page.
func (s *exportSink) NextCursor() string { return s.Cursor }

func (s *exportSink) resume() error {
	content, err := textfile.ReadBytes(s.cfg.CursorFile, textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return s.initCursorFile()
	}
	if err != nil {
		return err
	}
	s.progress = progress{}
	content = bytes.TrimPrefix(content, []byte("\ufeff"))
	if json.Unmarshal(content, &s.progress) != nil || s.Size == nil || *s.Size < 0 {
		return fmt.Errorf("%s is not the cursor file of an export. Without it, all records are exported again",
			s.cfg.CursorFile)
	}
	if s.cfg.File == "" {
		return nil
	}
	return s.readTail()
}

// initCursorFile stores the first cursor file. What the output already contains is not part of this export.
func (s *exportSink) initCursorFile() error {
	if info, err := os.Stat(s.cfg.File); err == nil {
		*s.Size = info.Size()
	}
	return s.save()
}

// readTail notes the audit records that were written after the cursor was stored, and removes a partial line at the end.
// Complete lines stay, because a collector may have read them.
func (s *exportSink) readTail() error {
	f, err := os.OpenFile(s.cfg.File, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	end, err := f.Seek(*s.Size, io.SeekStart)
	if err != nil {
		return err
	}
	if s.Written == nil {
		s.Written = map[string]bool{}
	}
	for lines := bufio.NewReader(f); ; {
		line, err := lines.ReadBytes('\n')
		switch {
		case errors.Is(err, io.EOF) && len(line) > 0:
			return f.Truncate(end)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		end += int64(len(line))
		s.Written[idOf(line)] = true
	}
}

// Write adds the audit records of a page, and then stores its cursor.
func (s *exportSink) Write(page dsv.AuditRecords) (err error) {
	var lines []byte
	for _, r := range page.Records {
		if s.Written[r.ID] {
			continue
		}
		lines, err = s.cfg.Format.appendLine(lines, r)
		if err != nil {
			return err
		}
	}
	switch {
	case len(lines) == 0:
	case s.cfg.File == "":
		_, err = s.cfg.Stream.Write(lines)
	default:
		err = s.appendToFile(lines)
	}
	if err != nil || page.Cursor == s.Cursor {
		return err
	}
	s.Cursor = page.Cursor
	if !page.More && len(page.Silent) == 0 {
		s.Written = nil
	}
	return s.save()
}

func (s *exportSink) appendToFile(lines []byte) error {
	f, err := os.OpenFile(s.cfg.File, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	defer f.Close() // Sync reports what Close could.
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: use standard output for a pipe or a device", s.cfg.File)
	}
	if info.Size() != *s.Size || info.Size() == 0 { // The file is new, or was rotated.
		*s.Size = info.Size()
		if err := errors.Join(disk.SyncDir(filepath.Dir(s.cfg.File)), s.save()); err != nil {
			return err
		}
	}
	if _, err := f.Write(lines); err != nil {
		return err
	}
	*s.Size += int64(len(lines))
	return f.Sync()
}

func (s *exportSink) save() error {
	if s.cfg.CursorFile == "" {
		return nil
	}
	content, err := json.Marshal(s.progress)
	if err != nil {
		return err
	}
	return identity.WriteAtomic(s.cfg.CursorFile, append(content, '\n'), 0o600)
}
