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
	"syscall"

	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/lists"
)

// wal syncs Badger's write-ahead logs (see ownSync). Badger itself would sync two files at
// each commit, and no two commits could share a sync. For a store in memory it does nothing.
//
// Badger writes a commit to the newest log, NNNNN.mem, through a memory map. When that is
// full, the next commit begins a new one. Badger syncs all other files itself.
//
// Invariant: every log but the newest is durable before anything is written to
// the newest. So a power cut takes a last part of the newest log. Badger reads a log
// up to the first entry that is not whole, and so gets back a first part of all
// commits.
type wal struct {
	dir        string
	fsync      func(*os.File) error
	next       string // path of the log that Badger will begin next
	log, table int64  // bytes in the newest log and in the table in memory that goes with it, about
	full       int64  // when one of them has this size, Badger may begin the next log

	mu   sync.Mutex // held while file is synced or replaced
	file *os.File   // the newest log
	err  error      // of the first sync that failed: the system tells it once only
}

// dataFiles returns the paths of Badger's numbered files with these extensions. filepath.Glob would hide an error of the listing.
func dataFiles(dir string, extensions ...string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	return lists.Pick(entries, func(e fs.DirEntry) (string, bool) {
		return filepath.Join(dir, e.Name()), '0' <= e.Name()[0] && e.Name()[0] <= '9' && slices.Contains(extensions, filepath.Ext(e.Name()))
	}), err
}

// dropEmpty removes the empty logs that a killed process can leave: Badger would take them for
// damage. Badger must not be open, since it empties each log itself before it removes it.
func (w *wal) dropEmpty() error {
	logs, err := dataFiles(w.dir, ".vlog", ".mem")
	for _, path := range logs {
		if st, e := os.Stat(path); e != nil {
			return e
		} else if st.Size() == 0 {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// settle syncs all logs. A process that was killed can leave some that are not synced.
func (w *wal) settle() error {
	logs, err := dataFiles(w.dir, ".vlog", ".mem")
	for _, path := range logs {
		f, err := os.Open(path)
		if err == nil {
			err = errors.Join(w.fsync(f), f.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // else Badger has made a table of it
			return err
		}
	}
	return err
}

// find opens the newest log.
func (w *wal) find() error {
	if !ownSync {
		return nil
	}
	logs, err := dataFiles(w.dir, ".mem")
	if err = cmp.Or(err, w.settle()); err != nil || len(logs) == 0 {
		return cmp.Or(err, errors.New("the log that Badger has just begun is gone"))
	}
	return w.use(slices.MaxFunc(logs, func(a, b string) int { return logID(a) - logID(b) }))
}

// logID returns the number in the name of a log.
func logID(path string) (id int) {
	_, _ = fmt.Sscanf(filepath.Base(path), "%d.mem", &id)
	return id
}

// use opens a log, and syncs it and the directory.
func (w *wal) use(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	if w.file != nil {
		err = w.file.Close()
	}
	w.file, w.next = f, filepath.Join(w.dir, fmt.Sprintf("%05d.mem", logID(path)+1))
	return errors.Join(err, w.fsync(f), disk.SyncDir(w.dir))
}

// count adds a commit to what is in the log and in the table that Badger fills beside it. A row
// takes 40 bytes in the table (its skip list has towers of 1.5 on average), and up to 20 in the log.
func (w *wal) count(rows, bytes int64) {
	w.table += bytes + 40*rows
	w.log += bytes + 20*rows + 40
}

// prepare is called before each commit. If Badger may begin a new log for it, the one that is
// nearly full is synced first.
func (w *wal) prepare(rows, bytes int64) error {
	full := max(w.table, w.log) >= w.full
	w.count(rows, bytes)
	if !full {
		return nil
	}
	return w.sync()
}

// follow is called after each commit and goes on with the log that Badger has
// begun for it, if it has.
func (w *wal) follow(rows, bytes int64) error {
	if w.file == nil {
		return nil
	}
	if err := syscall.Access(w.next, 0); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log, w.table = 0, 0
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
