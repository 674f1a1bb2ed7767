package badger

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	_ "unsafe" // for go:linkname

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/ristretto/v2"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/patched"
)

const rowsOfATable = 300

// fiveTables leaves five tables in level 0, so the next start merges them within a second.
func fiveTables(t *testing.T) (dir string) {
	dir = t.TempDir()
	for round := range 5 {
		s := openTest(t, dir, Options{})
		var rows []string
		for i := range rowsOfATable {
			rows = append(rows, fmt.Sprintf("k%03d-%d", i, round), strings.Repeat(rand.Text(), 40))
		}
		put(t, s, rows...)
		must(t, s.Close())
	}
	return dir
}

// told notes whether Badger has logged that a merge failed.
type told struct{ seen atomic.Bool }

func (l *told) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "doCompact") {
		l.seen.Store(true)
	}
	return len(b), nil
}

// mergeUnder starts a store with five tables, and has a fault last until a merge has met it. All rows must be there after the next merge, and after a restart.
func mergeUnder(t *testing.T, fault func(dir string) (end func())) {
	for range 20 {
		dir, log := fiveTables(t), new(told)
		s := openTest(t, dir, Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		merged := func() bool { return s.db.Levels()[0].NumTables == 0 }
		stopMerges(s.db) // On a busy machine, the merge would be over before a slow fault has begun.
		end := fault(dir)
		startMerges(s.db)
		for !log.seen.Load() && !merged() {
			time.Sleep(10 * time.Millisecond)
		}
		end()
		for !merged() {
			time.Sleep(10 * time.Millisecond)
		}
		for range 2 {
			tx := begin(t, s, store.ReadOnly)
			n, err := tx.Count(nil)
			must(t, errors.Join(err, tx.Abort(), s.Close()))
			same(t, "rows", n, 5*rowsOfATable)
			s = openTest(t, dir, Options{})
		}
		if must(t, s.Close()); log.seen.Load() || t.Failed() { // else the merge came before the fault
			return
		}
	}
	t.Error("no merge has told of the fault")
}

func TestAMergeCannotMakeItsTable(t *testing.T) {
	long.Slow(t)
	patched.Require(t, Patched())
	for what, to := range map[int]uint64{syscall.RLIMIT_NOFILE: 3, syscall.RLIMIT_FSIZE: 100 << 10} {
		mergeUnder(t, func(string) func() { return limit(t, what, to) })
	}
}

func TestAMergeFillsTheDisk(t *testing.T) {
	patched.Require(t, Patched())
	t.Setenv("TMPDIR", disk.Small(t, "size=64m"))
	t.Run("small", func(t *testing.T) { // its directories are on that disk
		mergeUnder(t, func(dir string) func() {
			f, err := os.Create(filepath.Join(dir, "filler"))
			must(t, err)
			_, err = f.Write(make([]byte, 64<<20))
			wantErr(t, err, syscall.ENOSPC)
			return func() { must(t, errors.Join(f.Close(), os.Remove(f.Name()))) }
		})
	})
}

//go:linkname stopMerges github.com/dgraph-io/badger/v4.(*DB).stopCompactions
func stopMerges(*badgerdb.DB)

//go:linkname startMerges github.com/dgraph-io/badger/v4.(*DB).startCompactions
func startMerges(*badgerdb.DB)

// Level 0 is full, so writes wait for its merge. That cannot delete one of the files.
func TestAMergeCannotDeleteATable(t *testing.T) {
	patched.Require(t, Patched())
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := openTest(t, dir, Options{memTable: 1 << 20})
		stopMerges(s.db)
		var done atomic.Bool
		go func() {
			for i := range 500 {
				if tx, err := s.Begin(t.Context(), store.ReadWrite); err == nil && tx.Put(fmt.Append(nil, i), make([]byte, 50<<10)) == nil {
					_ = tx.Commit() // all rows are counted below
				}
			}
			done.Store(true)
		}()
		time.Sleep(time.Second)
		same(t, "writes wait", done.Load(), false)
		must(t, os.Remove(filepath.Join(dir, "000003.sst")))
		startMerges(s.db)
		time.Sleep(20 * time.Second)
		if !done.Load() {
			panic("writes still wait, and so would Close")
		}
		tx := begin(t, s, store.ReadOnly)
		n, err := tx.Count(nil)
		must(t, errors.Join(err, tx.Abort(), s.Close()))
		same(t, "rows", n, 500)
	})
}

// A write to KEYREGISTRY that is cut short would cost the store, so there is none after the first start.
func TestKeyRegistryStaysAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var was []byte
		for range 2 {
			s := openTest(t, dir, Options{})
			put(t, s, "k", "v")
			must(t, s.Close())
			now, err := os.ReadFile(filepath.Join(dir, "KEYREGISTRY"))
			if must(t, err); was != nil {
				same(t, "KEYREGISTRY", now, was)
			}
			was = now
			time.Sleep(10 * 365 * 24 * time.Hour)
		}
	})
}

func TestAMergeCannotReadABlock(t *testing.T) {
	patched.Require(t, Patched())
	mergeUnder(t, func(dir string) func() {
		f, err := os.OpenFile(filepath.Join(dir, "000002.sst"), os.O_RDWR, 0)
		if errors.Is(err, os.ErrNotExist) {
			return func() {}
		}
		good := make([]byte, 8192) // with the end of a block
		_, err2 := f.ReadAt(good, 100_000)
		_, err3 := f.WriteAt(make([]byte, len(good)), 100_000)
		must(t, errors.Join(err, err2, err3))
		return func() { _, err := f.WriteAt(good, 100_000); must(t, errors.Join(err, f.Close())) }
	})
}

//go:linkname syncManifest github.com/dgraph-io/badger/v4.syncFunc
var syncManifest func(*os.File) error

func TestASyncOfTheManifestFails(t *testing.T) {
	patched.Require(t, Patched())
	dir := t.TempDir()
	sound, failed := syncManifest, false
	defer func() { syncManifest = sound }()
	syncManifest = func(f *os.File) error {
		if failed {
			return sound(f)
		}
		failed = true
		return syscall.ENOSPC
	}
	s := openTest(t, dir, Options{})
	put(t, s, "k", "v")
	must(t, s.Close())
	same(t, "a sync has failed", failed, true)
	s = openTest(t, dir, Options{})
	same(t, "k", get(t, s, "k"), "v")
	must(t, s.Close())
}

// Badger reads the index of a table again when its cache has dropped it. A damaged one would hide rows.
func TestADamagedIndexIsNotReadAgain(t *testing.T) {
	patched.Require(t, Patched())
	dir := t.TempDir()
	for range 2 {
		s := openTest(t, dir, Options{})
		put(t, s, "k", "v")
		must(t, s.Close())
	}
	info, err := os.Stat(filepath.Join(dir, "000002.sst"))
	must(t, err)
	for at := info.Size() - 100; at < info.Size()-20; at += 8 { // the index ends before its length and checksum
		wantErr(t, readDamaged(t, dir, at, func(tx store.Txn) error {
			cache := reflect.ValueOf(tx.(*txn).s.db).Elem().FieldByName("indexCache")
			(*ristretto.Cache[uint64, *fb.TableIndex])(cache.UnsafePointer()).Clear()
			_, err := tx.Get([]byte("k"))
			return err
		}), store.ErrCorrupt)
	}
}

// While one merge waits for the disk, another takes the other tables of level 0. It must keep the mark of a deleted row.
func TestAMergeWithinLevel0RevivesNoRow(t *testing.T) {
	long.Slow(t)
	patched.Require(t, Patched())
	sound, small := syncManifest, Options{memTable: 1 << 20}
	defer func() { syncManifest = sound }()
	for range 3 { // which merge comes first is chance
		dir := t.TempDir()
		for i, key := range []string{"a", "z", "z", "z", "z"} {
			s := openTest(t, dir, small)
			tx := begin(t, s, store.ReadWrite)
			must(t, tx.Put([]byte(key), nil))
			if i == 2 {
				_, err := tx.Delete([]byte("a"))
				must(t, err)
			}
			must(t, errors.Join(tx.Commit(), s.Close()))
			must(t, os.Chtimes(filepath.Join(dir, fmt.Sprintf("%06d.sst", i+1)), time.Time{}, time.Now().Add(-time.Minute))) // it leaves new tables alone
		}
		slow := sync.OnceFunc(func() { time.Sleep(1200 * time.Millisecond) })
		syncManifest = func(f *os.File) error { slow(); return sound(f) }
		s := openTest(t, dir, small)
		for range 64 { // then old versions may go
			put(t, s, "z", "w")
		}
		time.Sleep(2300 * time.Millisecond)
		must(t, s.Close())
		s = openTest(t, dir, small)
		same(t, "the deleted row", get(t, s, "a"), "-")
		must(t, s.Close())
	}
}

// On a full disk Close leaves Badger running. That may still seal a data key.
func TestABadgerThatRunsOnKeepsItsKey(t *testing.T) {
	var full atomic.Bool
	s := openTest(t, t.TempDir(), Options{FreeFloor: 1 << 20, free: func(string) (int64, error) {
		if full.Load() {
			return 1 << 20, nil
		}
		return 1 << 40, nil
	}})
	full.Store(true)
	wantErr(t, s.Close(), store.ErrDiskFull)
	same(t, "its key", s.db.Opts().EncryptionKey, testKey().Reveal())
	must(t, s.db.Close())
}

// Linux reads ahead into large pages of its cache, and a sync writes the whole of each that a memory map has touched.
// File systems without such pages pass this test anyway.
func TestASyncWritesLittle(t *testing.T) {
	patched.Require(t, Patched())
	t.Setenv("TMPDIR", "/var/tmp") // The usual folder may be in memory, where no write is counted.
	s := openTest(t, t.TempDir(), Options{})
	defer func() { must(t, s.Close()) }()
	for i := range 40 { // the pages grow along the log
		put(t, s, fmt.Sprint("large", i), strings.Repeat("x", 128<<10))
	}
	written := func() int64 {
		var usage syscall.Rusage
		must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return usage.Oublock * 512
	}
	const commits = 100
	before := written()
	for i := range commits {
		put(t, s, fmt.Sprint("small", i), strings.Repeat("x", 500))
	}
	each := (written() - before) / commits
	t.Logf("a commit of 500 bytes writes %d", each)
	if most := 4 * os.Getpagesize(); each > int64(most) {
		t.Errorf("want at most %d", most)
	}
}
