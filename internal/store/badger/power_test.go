package badger

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/long"
)

// drive is a disk that can lose its power: it knows what of each log was made
// durable. What Badger syncs by itself it takes for durable.
type drive struct {
	dir   string
	odds  atomic.Int32 // of 4, that a page written and not synced reaches the disk
	mu    sync.Mutex
	known map[string][]byte // by path: the log when it was synced last
	syncs int
	begun []map[string][]byte // what cuts would leave when Badger has begun a log, before and after its first sync
}

func (d *drive) sync(f *os.File) error {
	path := filepath.Join(d.dir, filepath.Base(f.Name())) // the store uses a pinned path
	d.mu.Lock()
	_, again := d.known[path]
	d.mu.Unlock()
	if !again && filepath.Ext(path) == ".mem" {
		begun := func() {
			if files := d.cut(); files != nil {
				d.begun = append(d.begun, files)
			}
		}
		begun()
		defer begun()
	}
	if err := fdatasync(f); err != nil {
		return err
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil // Badger has made a table of it
	}
	d.mu.Lock()
	d.known[path], d.syncs = b, d.syncs+1
	d.mu.Unlock()
	return nil
}

// cut is what a power cut now may leave in the directory; value logs lose all
// that was not synced. It is nil if a log became a table meanwhile.
func (d *drive) cut() map[string][]byte {
	files := map[string][]byte{}
	take := func(pattern string) {
		paths, _ := filepath.Glob(filepath.Join(d.dir, pattern))
		for _, path := range paths {
			if img := d.image(path); img != nil {
				files[filepath.Base(path)] = img
			}
		}
	}
	manifest := func() []byte {
		b, _ := os.ReadFile(filepath.Join(d.dir, "MANIFEST"))
		return b
	}
	files["MANIFEST"] = manifest()
	take("*.mem")
	take("*.sst")
	if !bytes.Equal(manifest(), files["MANIFEST"]) {
		return nil
	}
	take("*.vlog")
	take("KEYREGISTRY")
	take("DISCARD")
	return files
}

func restore(t *testing.T, files map[string][]byte) string {
	t.Helper()
	to := t.TempDir()
	for name, b := range files {
		path := filepath.Join(to, name)
		must(t, os.WriteFile(path, bytes.TrimRight(b, "\x00"), 0o600))
		must(t, os.Truncate(path, int64(len(b))))
	}
	return to
}

// image of a file; nil: not even its name is on the disk.
func (d *drive) image(path string) []byte {
	d.mu.Lock()
	img := bytes.Clone(d.known[path])
	d.mu.Unlock()
	if filepath.Ext(path) == ".vlog" {
		return img
	}
	now, err := os.ReadFile(path)
	if err != nil {
		return nil // deleted: MANIFEST will have changed
	}
	if filepath.Ext(path) != ".mem" {
		return now
	}
	if img == nil && rand.Int32N(4) < d.odds.Load() { // the kernel has written its name, and perhaps pages
		img = make([]byte, len(now))
	}
	const page = 4096
	for at := 0; at < min(len(now), len(img)); at += page {
		end := min(at+page, len(now), len(img))
		if !bytes.Equal(now[at:end], img[at:end]) && rand.Int32N(4) < d.odds.Load() {
			copy(img[at:end], now[at:end])
		}
	}
	return img
}

// A power cut takes commits that nobody waited for, from the newest backwards,
// each whole, and none that Commit told of.
func TestPowerCut(t *testing.T) {
	long.Only(t)
	if !ownSync {
		t.Skip("Badger syncs every commit here")
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	d := &drive{dir: t.TempDir(), known: map[string][]byte{}}
	s := openTest(t, d.dir, Options{memTable: 1 << 20, fsync: d.sync})
	defer s.Close()
	const commits = 1000
	durable, lost, cuts, begun := -1, 0, 0, 0
	for i := range commits {
		tx := begin(t, s, store.ReadWrite)
		v := binary.BigEndian.AppendUint64(nil, uint64(i))
		must(t, tx.Put(fmt.Appendf(nil, "n:%06d", i), v))
		must(t, tx.Put([]byte("last"), v))
		must(t, tx.Put(fmt.Appendf(nil, "pad:%d", i%7), make([]byte, rng.IntN(4<<10))))
		before := durable
		if i%100 == 49 {
			must(t, tx.Put([]byte("large"), make([]byte, 100<<10)))
		}
		if rng.IntN(8) == 0 {
			must(t, tx.Commit())
			durable = i
		} else {
			must(t, tx.CommitNoSync())
		}
		d.odds.Store(rng.Int32N(5))
		cut := d.begun
		begun += len(cut)
		d.begun = nil
		if rng.IntN(50) == 0 {
			if files := d.cut(); files != nil {
				cut = append(cut, files)
			}
		}
		for _, files := range cut {
			cuts++
			lost += i - checkCut(t, restore(t, files), before, i)
		}
	}
	t.Logf("%d cuts, %d of them where a log had just begun, took %d commits; %d syncs of %d commits", cuts, begun, lost, d.syncs, commits)
	if lost == 0 {
		t.Error("no cut took anything: this test looks at nothing")
	}
	for _, log := range []string{"00002.mem", "00003.mem"} {
		if d.known[filepath.Join(d.dir, log)] == nil {
			t.Errorf("%s was never synced", log)
		}
	}
	if d.syncs > commits/2 {
		t.Errorf("%d syncs", d.syncs)
	}
}

// checkCut returns the newest commit that is there.
func checkCut(t *testing.T, dir string, durable, newest int) int {
	t.Helper()
	s := openTest(t, dir, Options{memTable: 1 << 20})
	defer s.Close()
	same(t, "whole", s.Intact(), false)
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	_, _, err := tx.Scan(nil, store.Page{}) // every value is whole
	must(t, err)
	items, _, err := tx.Scan([]byte("n:"), store.Page{})
	must(t, err)
	n := len(items)
	for i, it := range items {
		if want := fmt.Sprintf("n:%06d", i); string(it.Key) != want {
			t.Fatalf("commit %d is gone and a later one is not: %s", i, it.Key)
		}
	}
	if n > newest+1 || n <= durable {
		t.Fatalf("%d commits of %d are there, %d were durable", n, newest+1, durable+1)
	}
	if n > 0 {
		last, err := tx.Get([]byte("last"))
		must(t, err)
		same(t, "the newest commit is whole", int(binary.BigEndian.Uint64(last)), n-1)
	}
	return n - 1
}

// What nobody waited for is synced soon, once.
func TestSyncWithin(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs every commit here")
	}
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		s := openTest(t, t.TempDir(), Options{fsync: func(f *os.File) error { syncs.Add(1); return fdatasync(f) }})
		defer s.Close()
		commit := func() {
			tx := begin(t, s, store.ReadWrite)
			must(t, tx.Put([]byte("k"), nil))
			must(t, tx.CommitNoSync())
		}
		opened := syncs.Load()
		for range 3 {
			commit()
			same(t, "syncs at once", syncs.Load(), opened)
			time.Sleep(store.SyncWithin + time.Millisecond)
			opened++
			same(t, "syncs soon", syncs.Load(), opened)
			time.Sleep(time.Minute)
			same(t, "syncs in quiet", syncs.Load(), opened)
		}
		for begin := time.Now(); time.Since(begin) < 10*store.SyncWithin; time.Sleep(store.SyncWithin / 10) {
			commit() // others come all the time
		}
		if n := syncs.Load() - opened; n < 8 || n > 11 {
			t.Errorf("%d syncs in ten times the while", n)
		}
	})
}

// After a sync that failed nothing begins and nothing commits: nobody can tell
// others of a row that may not be on the disk, also not who only read it.
func TestSyncFails(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs by itself here")
	}
	for name, wait := range map[string]bool{"waited for": true, "not waited for": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var broken atomic.Bool
				dir := t.TempDir()
				s := openTest(t, dir, Options{fsync: func(f *os.File) error {
					if broken.Load() {
						return syscall.EIO
					}
					return fdatasync(f)
				}})
				put(t, s, "k", "1")
				broken.Store(true)
				tx := begin(t, s, store.ReadWrite)
				must(t, tx.Put([]byte("k"), []byte("2")))
				var reader store.Txn
				if wait {
					err := tx.Commit()
					wantErr(t, err, store.ErrFailed)
					wantErr(t, err, syscall.EIO)
				} else {
					must(t, tx.CommitNoSync())
					reader = begin(t, s, store.ReadOnly)
					same(t, "seen before it is on the disk", getIn(t, reader, "k"), "2")
					time.Sleep(2 * store.SyncWithin)
					wantErr(t, reader.Commit(), store.ErrFailed)
				}
				broken.Store(false)
				for _, mode := range []store.Mode{store.ReadOnly, store.ReadWrite, store.ReadWriteReserve} {
					_, err := s.Begin(t.Context(), mode)
					wantErr(t, err, store.ErrFailed)
				}
				wantErr(t, s.Close(), store.ErrFailed)
				s = openTest(t, dir, Options{})
				same(t, "whole", s.Intact(), false)
				must(t, s.Close())
			})
		})
	}
}

// The system tells once that a sync failed. Whoever syncs the same log next must hear of it too.
func TestSyncFailsOnce(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs by itself here")
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "00001.mem"))
	must(t, err)
	defer f.Close()
	calls := 0
	w := &wal{file: f, fsync: func(*os.File) error {
		if calls++; calls == 1 {
			return syscall.EIO
		}
		return nil
	}}
	for range 2 {
		wantErr(t, w.sync(), syscall.EIO)
	}
	same(t, "syncs", calls, 1)
}

// Who tells others of a row ends the transaction that read it by Commit. That
// waits for the disk as the writer does, and not when there is nothing to wait for.
func TestCommitOfAReaderWaitsForTheDisk(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs by itself here")
	}
	var syncs atomic.Int64
	s := openTest(t, t.TempDir(), Options{fsync: func(f *os.File) error { syncs.Add(1); return fdatasync(f) }})
	defer s.Close()
	opened := syncs.Load()
	tx := begin(t, s, store.ReadWrite)
	must(t, tx.Put([]byte("k"), []byte("1")))
	must(t, tx.CommitNoSync())
	for range 3 {
		tx = begin(t, s, store.ReadOnly)
		same(t, "k", getIn(t, tx, "k"), "1")
		must(t, tx.Commit())
		same(t, "syncs", syncs.Load(), opened+1)
	}
}

// All who wait for the disk share a sync.
func TestCommitsShareASync(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs by itself here")
	}
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		s := openTest(t, t.TempDir(), Options{fsync: func(f *os.File) error {
			syncs.Add(1)
			time.Sleep(time.Millisecond)
			return fdatasync(f)
		}})
		defer s.Close()
		opened := syncs.Load()
		var wg sync.WaitGroup
		for i := range 64 {
			wg.Go(func() { put(t, s, fmt.Sprint(i), "v") })
		}
		wg.Wait()
		if n := syncs.Load() - opened; n > 2 {
			t.Errorf("%d syncs for 64 commits at once", n)
		}
	})
}

// A writer that was forgotten does not stop the others for ever.
func TestForgottenWriterExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openTest(t, t.TempDir(), Options{})
		defer s.Close()
		forgotten := begin(t, s, store.ReadWrite)
		must(t, forgotten.Put([]byte("k"), []byte("1")))
		began := time.Now()
		put(t, s, "other", "1")
		same(t, "waited", time.Since(began), writeTimeout)
		wantErr(t, forgotten.Put([]byte("k"), []byte("2")), store.ErrExpired)
		wantErr(t, forgotten.Commit(), store.ErrExpired)
		wantErr(t, forgotten.Abort(), store.ErrEnded)
		same(t, "k", get(t, s, "k"), "-")
	})
}

// Badger empties and removes an old log while the store opens. If the store removed it too, one of the two would fail.
func TestOpenLeavesOldLogsToBadger(t *testing.T) {
	w := &wal{dir: t.TempDir(), fsync: (*os.File).Sync}
	for name, text := range map[string]string{"00001.mem": "", "00002.mem": "newest"} {
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.openNewest(); err != nil {
		t.Fatal(err)
	}
	defer w.close()
	if err := os.Remove(filepath.Join(w.dir, "00001.mem")); err != nil {
		t.Errorf("Badger cannot remove the log that it has emptied: %v", err)
	}
}
