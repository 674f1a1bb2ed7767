package badger

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
)

// wal syncs Badger's write-ahead logs (see ownSync). Badger itself would sync two files at
// each commit, and no two commits could share a sync. For a store in memory, wal does nothing.
//
// Badger writes a commit to the newest log, NNNNN.mem, through a memory map. When that log is
// full, the next commit begins a new one. Badger syncs all other files itself.
//
// Invariant: every older log is durable before anything is written to the newest. So a power cut can lose only
// a suffix of the newest log. Badger replays a log up to the first incomplete entry, and so recovers a prefix
// of all commits.
type wal struct {
	dir   string
	fsync func(*os.File) error
	next  string // path of the log that Badger will begin next
	log   int64  // estimated bytes in the newest log
	table int64  // estimated bytes in its memtable
	full  int64  // size of log or table from which Badger may begin the next log

	allocated int64 // bytes at the start of the newest log that are known to have their blocks

	mu   sync.Mutex // held while file is synced or replaced
	file *os.File   // the newest log
	err  error      // first error of a sync, which is kept because the kernel reports it only once
}

// dataFiles returns the paths of Badger's numbered files with these extensions.
// It does not use filepath.Glob, which would hide an error of the listing.
func dataFiles(dir string, extensions ...string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	paths := lists.FilterMap(entries, func(entry fs.DirEntry) (string, bool) {
		name := entry.Name()
		numbered := '0' <= name[0] && name[0] <= '9'
		return filepath.Join(dir, name), numbered && slices.Contains(extensions, filepath.Ext(name))
	})
	return paths, err
}

// dropEmpty removes the empty logs that a killed process can leave, which Badger would take for damage.
// Badger must not be open, since it truncates each log before it removes that log.
func (w *wal) dropEmpty() error {
	logs, errs := dataFiles(w.dir, ".vlog", ".mem")
	for _, path := range logs {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if info.Size() == 0 {
			errs = errors.Join(errs, os.Remove(path))
		}
	}
	return errs
}

// syncAll syncs all logs, since a killed process can leave some unsynced.
func (w *wal) syncAll() error {
	logs, errListing := dataFiles(w.dir, ".vlog", ".mem")
	for _, path := range logs {
		f, err := os.Open(path)
		if err == nil {
			err = errors.Join(w.fsync(f), f.Close())
		}
		// A log that is gone has been flushed to a table.
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errListing
}

// openNewest syncs all logs and opens the newest, which Badger began when it was opened.
func (w *wal) openNewest() error {
	if !ownSync {
		return nil
	}
	logs, err := dataFiles(w.dir, ".mem")
	syncErr := w.syncAll()
	if err := cmp.Or(err, syncErr); err != nil {
		return err
	}
	if len(logs) == 0 {
		return errors.New("the log that Badger has just begun is gone")
	}
	newest := slices.MaxFunc(logs, func(a, b string) int { return logID(a) - logID(b) })
	return w.use(newest)
}

// logID returns the number in the name of a log.
func logID(path string) (id int) {
	_, _ = fmt.Sscanf(filepath.Base(path), "%d.mem", &id)
	return id
}

// use makes a log the newest one, and syncs it and the directory.
func (w *wal) use(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	if w.file != nil {
		err = w.file.Close()
	}
	w.file = f
	w.next = filepath.Join(w.dir, fmt.Sprintf("%05d.mem", logID(path)+1))
	return errors.Join(err, w.fsync(f), disk.SyncDir(w.dir))
}

// count adds a commit to the estimated sizes. A row has an overhead of 40 bytes in the memtable, whose
// skip list has towers of 1.5 levels on average, and of up to 20 bytes in the log.
func (w *wal) count(rows, bytes int64) {
	w.table += bytes + 40*rows
	w.log += logBytes(rows, bytes)
}

func logBytes(rows, bytes int64) int64 { return bytes + 20*rows + 40 }

// beforeCommit syncs the newest log if that is so full that Badger may begin a new one for the commit.
func (w *wal) beforeCommit(rows, bytes int64) error {
	full := max(w.table, w.log) >= w.full
	w.count(rows, bytes)
	if !full {
		return nil
	}
	return w.sync()
}

// afterCommit switches to the next log if Badger began that log for the commit.
func (w *wal) afterCommit(rows, bytes int64) error {
	if w.file == nil {
		return nil
	}
	err := disk.Exists(w.next)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = 0
	w.table = 0
	w.allocated = 0
	w.count(rows, bytes)
	if w.err == nil {
		w.err = w.fsync(w.file)
	}
	if w.err == nil {
		w.err = w.use(w.next)
	}
	return w.err
}

// sync makes the newest log durable.
func (w *wal) sync() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file != nil && w.err == nil {
		w.err = w.fsync(w.file)
	}
	return w.err
}

func (w *wal) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}
