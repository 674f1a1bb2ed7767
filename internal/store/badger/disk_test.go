package badger

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/need"
)

func TestCleanMark(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "dir")
	mark := filepath.Join(dir, cleanMarkName)
	s := openTest(t, dir, Options{})
	same(t, "new: whole", s.Intact(), true)
	put(t, s, "k", "v")
	must(t, s.Close())
	s = openTest(t, dir, Options{})
	same(t, "after Close: whole", s.Intact(), true)
	if _, err := os.Stat(mark); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("mark while open: %v", err)
	}
	put(t, s, "k", "v2")
	copied := copyDir(t, dir) // as a crash leaves it
	must(t, s.Close())
	s = openTest(t, copied, Options{})
	same(t, "after crash: whole", s.Intact(), false)
	same(t, "after crash", get(t, s, "k"), "v2")
	must(t, s.Close())
	s = openTest(t, copied, Options{})
	same(t, "after crash, closed unchecked: whole", s.Intact(), false)
	s.MarkChecked()
	must(t, s.Close())
	s = openTest(t, copied, Options{})
	same(t, "after crash, closed when checked: whole", s.Intact(), true)
	must(t, s.Close())

	// A mark that belongs to another state of the store is none.
	must(t, os.WriteFile(mark, []byte(fmt.Sprintf(cleanMarkFormat, 511, "")), 0o600))
	s = openTest(t, dir, Options{})
	same(t, "foreign mark", s.Intact(), false)
	must(t, s.Close())
}

// A directory from a backup has an old state: what this store acknowledged since is not there.
func TestCopyOfACleanStoreIsInDoubt(t *testing.T) {
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	put(t, s, "k", "v")
	must(t, s.Close())
	f, err := os.Open(filepath.Join(dir, cleanMarkName))
	must(t, err)
	defer f.Close()
	if disk.FileID(f) == "" {
		need.Missing(t, "a file system that tells when a file was made")
	}
	copied, home := copyDir(t, dir), s.LocationID()
	s = openTest(t, copied, Options{})
	same(t, "a copy: whole", s.Intact(), false)
	same(t, "a copy: where the other one is", s.LocationID() == home, false)
	same(t, "a copy", get(t, s, "k"), "v")
	must(t, s.Close())
	moved := filepath.Join(t.TempDir(), "moved")
	must(t, os.Rename(dir, moved))
	s = openTest(t, moved, Options{})
	same(t, "moved: whole", s.Intact(), true)
	same(t, "moved: where it was", s.LocationID(), home)
	must(t, s.Close())
}

func copyDir(t testing.TB, dir string) string {
	t.Helper()
	to := t.TempDir()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		copySparse(t, filepath.Join(dir, e.Name()), filepath.Join(to, e.Name()))
	}
	return to
}

func copySparse(t testing.TB, from, to string) {
	t.Helper()
	in, err := os.Open(from)
	must(t, err)
	defer in.Close()
	st, err := in.Stat()
	must(t, err)
	out, err := os.Create(to)
	must(t, err)
	defer out.Close()
	must(t, out.Truncate(st.Size()))
	const seekData, seekHole = 3, 4
	for off := int64(0); off < st.Size(); {
		start, err := in.Seek(off, seekData)
		if err != nil {
			break // nothing but a hole
		}
		end, err := in.Seek(start, seekHole)
		must(t, err)
		_, err = in.Seek(start, io.SeekStart)
		must(t, err)
		_, err = out.Seek(start, io.SeekStart)
		must(t, err)
		_, err = io.CopyN(out, in, end-start)
		must(t, err)
		off = end
	}
}

func TestOpenErrors(t *testing.T) {
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	put(t, s, "k", "v")
	open := func(key dsv.Secret) error {
		s, err := Open(Options{Dir: dir, EncryptionKey: key})
		if err == nil {
			_ = s.Close()
			return nil
		}
		if !strings.Contains(err.Error(), dir) {
			t.Fatalf("error does not tell the directory: %v", err)
		}
		return err
	}
	wantErr(t, open(testKey()), disk.ErrInUse)
	must(t, s.Close())
	other := dsv.SecretOf(make([]byte, 32))
	wantErr(t, open(other), store.ErrWrongKey)
	s = openTest(t, dir, Options{})
	same(t, "a wrong key does not make it unclean", s.Intact(), true)
	must(t, s.Close())

	for _, name := range []string{"MANIFEST", "KEYREGISTRY"} {
		path := filepath.Join(dir, name)
		good, err := os.ReadFile(path)
		must(t, err)
		bad := append([]byte(nil), good...)
		bad[len(bad)/2] ^= 1
		must(t, os.WriteFile(path, bad, 0o600))
		err = open(testKey())
		if !errors.Is(err, store.ErrCorrupt) && !errors.Is(err, store.ErrWrongKey) {
			t.Errorf("%s damaged: %v", name, err)
		}
		must(t, os.WriteFile(path, good, 0o600))
	}
	must(t, open(testKey()))

	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, nil, 0o600))
	if _, err := Open(Options{Dir: file, EncryptionKey: testKey()}); err == nil || errors.Is(err, store.ErrCorrupt) {
		t.Errorf("a file for a directory: %v", err)
	}
}

func TestFreeFloor(t *testing.T) {
	free := int64(1000 << 20)
	looks := 0
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		opt := Options{FreeFloor: 100 << 20, free: func(string) (int64, error) { looks++; return free, nil }}
		s := openTest(t, dir, opt)
		try := func(m store.Mode) error {
			tx := begin(t, s, m)
			must(t, tx.Put([]byte("k"), make([]byte, 1<<19)))
			return tx.Commit()
		}
		must(t, try(store.ReadWrite))
		free = 90 << 20
		must(t, try(store.ReadWrite)) // looked less than 100 ms ago
		time.Sleep(100 * time.Millisecond)
		looks = 0
		wantErr(t, try(store.ReadWrite), store.ErrDiskFull)
		must(t, try(store.ReadWriteReserve))
		tx := begin(t, s, store.ReadWrite)
		_, err := tx.Delete([]byte("k"))
		must(t, err)
		must(t, tx.Commit())
		same(t, "looks", looks, 1)
		free = 50<<20 + 10
		time.Sleep(100 * time.Millisecond)
		wantErr(t, try(store.ReadWriteReserve), store.ErrDiskFull)
		same(t, "reads go on", get(t, s, "k"), "-")
		free = 200 << 20
		time.Sleep(100 * time.Millisecond)
		must(t, try(store.ReadWrite))
		must(t, s.Close())

		free = 1 << 20
		opt.Dir, opt.EncryptionKey = dir, testKey()
		_, err = Open(opt)
		wantErr(t, err, store.ErrDiskFull)
	})
}

// On a full disk Badger could not write its last table: the process would die.
// The store closes without it, and no commit is lost.
func TestCloseOnAFullDisk(t *testing.T) {
	free, dir := int64(1<<30), t.TempDir()
	s := openTest(t, dir, Options{FreeFloor: 100 << 20, free: func(string) (int64, error) { return free, nil }})
	put(t, s, "k", "v")
	time.Sleep(measureInterval)
	free = 1 << 20
	wantErr(t, s.Close(), store.ErrDiskFull)
	if tables, _ := filepath.Glob(filepath.Join(dir, "*.sst")); len(tables) > 0 {
		t.Errorf("a table was written: %v", tables)
	}
	copied := copyDir(t, dir) // the process has ended; here it goes on
	must(t, s.db.Close())
	s = openTest(t, copied, Options{})
	same(t, "k", get(t, s, "k"), "v")
	must(t, s.Close())
}

// A disk that is full to the last byte: the store opens on the room of its ballast, takes the few writes with which a
// node becomes a member again, and no others. With room it writes the ballast again by itself.
func TestBallast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, ballastName)
		size := func() int64 {
			if st, err := os.Stat(path); err == nil {
				return st.Size()
			}
			return 0
		}
		var others atomic.Int64 // free bytes if there were no ballast
		opt := Options{FreeFloor: 100 << 20, Ballast: 20 << 20, free: func(string) (int64, error) { return others.Load() - size(), nil }}
		others.Store(1 << 30)
		s := openTest(t, dir, opt)
		put(t, s, "k", "v")
		synctest.Wait()
		same(t, "ballast", size(), opt.Ballast)
		copied := copyDir(t, dir) // as a crash leaves it
		must(t, s.Close())

		dir, path = copied, filepath.Join(copied, ballastName)
		others.Store(opt.Ballast)
		s = openTest(t, dir, opt)
		synctest.Wait()
		same(t, "on a full disk", size(), int64(0))
		same(t, "k", get(t, s, "k"), "v")
		try := func(m store.Mode, size int) error {
			tx := begin(t, s, m)
			must(t, tx.Put([]byte("new"), make([]byte, size)))
			return tx.Commit()
		}
		must(t, try(store.ReadWriteReserve, 100))
		wantErr(t, try(store.ReadWrite, 100), store.ErrDiskFull)
		var err error
		for i := 0; err == nil && i < 10; i++ {
			err = try(store.ReadWriteReserve, 1<<19)
		}
		wantErr(t, err, store.ErrDiskFull)
		others.Store(1 << 30)
		time.Sleep(ballastRetryInterval)
		synctest.Wait()
		same(t, "with room again", size(), opt.Ballast)
		must(t, try(store.ReadWrite, 100))
		must(t, s.Close())
	})
}

// What no test on this machine can see when it is wrong.
func TestBadgerOptions(t *testing.T) {
	o := badgerOptions(Options{memTable: memTableSize}, make([]byte, 32))
	if o.SyncWrites == ownSync || o.ChecksumVerificationMode != options.OnBlockRead ||
		o.IndexCacheSize == 0 || len(o.EncryptionKey) != 32 || o.NumVersionsToKeep != 1 || o.NumCompactors < 2 {
		t.Errorf("options %+v", o)
	}
}

// E13: the store runs in a bubble, on a real directory, and ends there.
func TestBadgerInABubble(t *testing.T) {
	start := time.Now()
	synctest.Test(t, func(t *testing.T) {
		s := openTest(t, t.TempDir(), Options{})
		for i := range 300 {
			put(t, s, fmt.Sprint("k", i%10), strings.Repeat("v", 100))
			time.Sleep(time.Second)
		}
		must(t, s.Close())
	})
	if d := time.Since(start); d > 5*time.Second {
		t.Errorf("5 simulated minutes took %v", d)
	}
}

// The largest request that DSV admits is staged in one transaction: the shards of
// 4 MiB of values where each shard has half of the ciphertext, padded to one and a
// half times its size. What does not fit is refused before it is written.
func TestLargeTransaction(t *testing.T) {
	s := openTest(t, t.TempDir(), Options{})
	defer s.Close()
	tx := begin(t, s, store.ReadWrite)
	for i := range 256 {
		must(t, tx.Put(fmt.Appendf(nil, "row-%08d", i), make([]byte, dsv.MaxBatchBytes*3/2/2/256+256)))
	}
	must(t, tx.Commit())
	tx = begin(t, s, store.ReadWrite)
	var err error
	for i := 0; err == nil; i++ {
		err = tx.Put(fmt.Append(nil, i), nil)
	}
	wantErr(t, err, store.ErrTxnTooBig)
	must(t, tx.Abort())
}

// Old versions must go: managed mode keeps all above the discard mark.
func TestOldVersionsGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openTest(t, t.TempDir(), Options{memTable: 1 << 20})
		put(t, s, "k", "first")
		held := begin(t, s, store.ReadOnly)
		write := func(n int) {
			for i := range n {
				put(t, s, "k", strings.Repeat("v", 50<<10)+fmt.Sprint(i))
				time.Sleep(time.Second) // compactions happen
			}
		}
		write(150)
		same(t, "held snapshot", getIn(t, held, "k"), "first")
		if n := versions(s); n < 150 {
			t.Fatalf("%d versions while a snapshot below them is open", n)
		}
		must(t, held.Abort())
		write(150)
		if n := versions(s); n > 150 { // the last tables are not compacted yet
			t.Fatalf("%d versions of one key", n)
		}
		must(t, s.Close())
	})
}

func versions(s *Store) (n int) {
	opt := badgerdb.DefaultIteratorOptions
	opt.AllVersions, opt.PrefetchValues = true, false
	txn := s.db.NewTransactionAt(1<<62, false)
	it := txn.NewIterator(opt)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		n++
	}
	return n
}

// A copy of the directory may have a ballast that takes no room.
func TestSparseBallast(t *testing.T) {
	opt := Options{Dir: t.TempDir(), Ballast: 1 << 20, free: func(string) (int64, error) { return 1 << 30, nil }}
	path := filepath.Join(opt.Dir, ballastName)
	must(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, opt.Ballast)))
	_, err := writeBallast(opt)
	must(t, err)
	if !CouldOpen(opt.Dir, 0) || CouldOpen(t.TempDir(), 0) {
		t.Error("only with its ballast does a store open on a full disk")
	}
	if b, _ := os.ReadFile(path); len(bytes.Trim(b, "\x00")) == 0 {
		t.Error("it is still empty")
	}
}

// A copy takes the place of the open store, as after mv to another file system and back. No restart would find a later write.
func TestACopyInThePlaceOfTheStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	s := openTest(t, dir, Options{}) // also without a floor
	put(t, s, "k", "v")
	must(t, errors.Join(os.Rename(copyDir(t, dir), dir+".copy"), os.Rename(dir, dir+".own"), os.Rename(dir+".copy", dir)))
	time.Sleep(measureInterval)
	tx := begin(t, s, store.ReadWrite)
	wantErr(t, errors.Join(tx.Put([]byte("k"), []byte("w")), tx.Commit()), store.ErrGone)
	same(t, "gone", s.Gone(), true)
	must(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".own", dir)))
	put(t, s, "k", "x")
	must(t, s.Close())
}
