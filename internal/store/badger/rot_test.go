package badger

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/patched"
)

var everyByte = flag.Bool("everybyte", false, "TestDamageUnderAnOpenStore flips a bit in each byte of a table, and counts what comes of it")

// Badger takes a damaged block for the end of its table. The rows of an older table must not show instead.
func TestDamageUnderAnOpenStore(t *testing.T) {
	patched.Require(t, Patched())
	dir, value := t.TempDir(), ""
	for _, v := range []string{"old", "new"} {
		s := openTest(t, dir, Options{memTable: 1 << 20})
		value = strings.Repeat(v, 60)
		var rows []string
		for i := range 40 { // these fill two blocks, and begin a third
			rows = append(rows, fmt.Sprint("key-", 10+i), value)
		}
		put(t, s, rows...)
		must(t, s.Close())
	}
	get := func(tx store.Txn) error {
		for i := range 40 {
			if got, err := tx.Get(fmt.Append(nil, "key-", 10+i)); err != nil || string(got) != value {
				return orWrong(err)
			}
		}
		return nil
	}
	scan := func(page store.Page) func(store.Txn) error {
		return func(tx store.Txn) error {
			rows, _, err := tx.Scan([]byte("key-"), page)
			if err != nil || string(rows[0].Value) != value || string(rows[len(rows)-1].Value) != value {
				return orWrong(err)
			}
			return nil
		}
	}
	count := func(tx store.Txn) error { _, err := tx.Count([]byte("key-")); return err }
	for name, read := range map[string]func(store.Txn) error{"Get": get, "Scan": scan(store.Page{}), "a page": scan(store.Page{Limit: 1}), "Count": count} {
		if err := readDamaged(t, dir, 100, read); !errors.Is(err, store.ErrFailed) || !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
	other := openTest(t, dir, Options{memTable: 1 << 20})
	wantErr(t, readDamaged(t, dir, 100, get), store.ErrCorrupt)
	tx := begin(t, other, store.ReadOnly)
	if err := errors.Join(get(tx), tx.Abort(), other.Close()); err != nil {
		t.Errorf("a sound store of the same process: %v", err)
	}
	if *everyByte {
		info, err := os.Stat(filepath.Join(dir, "000002.sst"))
		must(t, err)
		seen := map[string]int{}
		for at := range info.Size() {
			seen[fmt.Sprint(readDamaged(t, dir, at, get))]++
		}
		t.Log(info.Size(), "bytes:", seen)
	}
}

// The lengths at the end of a block are hit, so Badger finds no checksum to compare. The older row must not show.
func TestDamageAtTheEndOfABlock(t *testing.T) {
	patched.Require(t, Patched())
	dir := t.TempDir()
	for _, value := range []string{"old", "new"} {
		s := openTest(t, dir, Options{memTable: 1 << 20})
		put(t, s, "k", value)
		must(t, s.Close())
	}
	s := openTest(t, dir, Options{memTable: 1 << 20})
	defer s.Close()
	f, err := os.OpenFile(filepath.Join(dir, "000002.sst"), os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt(make([]byte, 48), 0) // the end of the only block lies in there
	must(t, errors.Join(err, f.Close()))
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	_, err = tx.Get([]byte("k"))
	wantErr(t, err, store.ErrCorrupt)
}

func orWrong(err error) error {
	if err == nil || errors.Is(err, store.ErrNotFound) {
		return errors.New("a wrong answer")
	}
	return err
}

// readDamaged opens a copy of a store, flips a bit of its second table, and reads.
func readDamaged(t *testing.T, dir string, at int64, read func(store.Txn) error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("a panic")
		}
	}()
	dir = copyDir(t, dir)
	defer os.RemoveAll(dir)
	s := openTest(t, dir, Options{memTable: 1 << 20})
	defer s.Close()
	f, err := os.OpenFile(filepath.Join(dir, "000002.sst"), os.O_RDWR, 0)
	must(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	must(t, err)
	_, err = f.WriteAt([]byte{b[0] ^ 1<<(at%8)}, at)
	must(t, errors.Join(err, f.Close()))
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	return read(tx)
}

// healing is a wrong checksum that is right again as soon as Badger has seen it.
type healing struct {
	error
	restore func()
}

func (h healing) Error() string { h.restore(); return h.error.Error() }

// A block has a wrong checksum once. The check of the tables finds nothing then, and the read must not give the older row.
func TestAMisreadIsRepeated(t *testing.T) {
	patched.Require(t, Patched())
	dir := t.TempDir()
	for _, value := range []string{"old", "new"} {
		s := openTest(t, dir, Options{memTable: 1 << 20})
		put(t, s, "k", value, "k-"+value, value)
		must(t, s.Close())
	}
	for want, read := range map[string]func(store.Txn) (any, error){
		"new": func(tx store.Txn) (any, error) { b, err := tx.Get([]byte("k")); return string(b), err },
		"3":   func(tx store.Txn) (any, error) { return tx.Count([]byte("k")) },
		"3 new": func(tx store.Txn) (any, error) {
			rows, _, err := tx.Scan([]byte("k"), store.Page{})
			return fmt.Sprintf("%d %s", len(rows), rows[0].Value), err
		},
	} {
		copied := copyDir(t, dir)
		s := openTest(t, copied, Options{memTable: 1 << 20})
		f, err := os.OpenFile(filepath.Join(copied, "000002.sst"), os.O_RDWR, 0)
		must(t, err)
		good, healed, mismatch := []byte{0}, false, y.ErrChecksumMismatch
		_, err = f.ReadAt(good, 5)
		must(t, err)
		_, err = f.WriteAt([]byte{^good[0]}, 5)
		must(t, err)
		y.ErrChecksumMismatch = healing{mismatch, func() { _, err := f.WriteAt(good, 5); healed = err == nil }}
		tx := begin(t, s, store.ReadOnly)
		got, err := read(tx)
		y.ErrChecksumMismatch = mismatch
		if err != nil || fmt.Sprint(got) != want || !healed {
			t.Errorf("it reads %v (%v), not %s; Badger has seen the damage: %v", got, err, want, healed)
		}
		must(t, errors.Join(tx.Abort(), s.Close(), f.Close()))
	}
}
