package badger

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/patched"
)

func TestReserveOnADiskThatIsFullToTheLastByte(t *testing.T) {
	at := disk.Small(t, "size=96m")
	opt := Options{FreeFloor: 16 << 20, Ballast: 16 << 20}
	dir := filepath.Join(at, "store")
	s := openTest(t, dir, opt)
	defer s.Close()
	s.ballast.Wait()
	put(t, s, "before", "v")
	filler := filepath.Join(at, "filler")
	wantErr(t, os.WriteFile(filler, make([]byte, 96<<20), 0o600), syscall.ENOSPC)
	time.Sleep(measureInterval)

	rows := 0
	try := func(mode store.Mode) error {
		tx := begin(t, s, mode)
		return errors.Join(tx.Put(fmt.Append(nil, "row", rows), make([]byte, 1000)), tx.CommitNoSync())
	}
	wantErr(t, try(store.ReadWriteReserve), store.ErrDiskFull)
	s.Reserve()
	wantErr(t, try(store.ReadWrite), store.ErrDiskFull)
	for try(store.ReadWriteReserve) == nil {
		rows++
		s.Reserve()
	}
	info, err := os.Stat(filepath.Join(dir, ballastName))
	must(t, errors.Join(err, os.Remove(filler)))
	same(t, "what is left of the ballast", info.Size(), opt.Ballast-opt.Ballast/spareBallast)
	time.Sleep(measureInterval) // Close leaves the files open while it takes the disk for full.
	if rows < 1000 {
		t.Errorf("it took %d rows", rows)
	}
}

func TestDeletedRowsGiveTheirSpaceBackBelowHalfTheFloor(t *testing.T) {
	patched.Require(t, Patched())
	at := disk.Small(t, "size=160m")
	opt := Options{FreeFloor: 96 << 20, ReserveFloor: 6 << 20}
	s := openTest(t, filepath.Join(at, "store"), opt)
	defer s.Close()
	free := func() int64 {
		bytes, err := s.opt.free(at)
		must(t, err)
		return bytes
	}
	leave := func(bytes int64, filler string) {
		must(t, os.WriteFile(filepath.Join(at, filler), make([]byte, free()-bytes), 0o600))
		time.Sleep(measureInterval)
	}
	try := func(mode store.Mode) error {
		tx := begin(t, s, mode)
		return errors.Join(tx.Put([]byte("row"), make([]byte, 600_000)), tx.Commit())
	}
	for i := range 20 {
		put(t, s, fmt.Sprint("large", i), strings.Repeat("x", 500_000))
	}

	leave(24<<20, "first")
	wantErr(t, try(store.ReadWrite), store.ErrDiskFull)
	must(t, try(store.ReadWriteReserve))
	deleteRows(t, s, "large")
	for i := 0; i < 600 && free() < 30<<20; i++ {
		time.Sleep(100 * time.Millisecond)
	}
	same(t, "the space has come back", free() >= 30<<20, true)

	leave(4<<20, "second")
	wantErr(t, try(store.ReadWriteReserve), store.ErrDiskFull)
	must(t, os.Remove(filepath.Join(at, "first")))
	must(t, os.Remove(filepath.Join(at, "second")))
	time.Sleep(measureInterval) // Close leaves the files open while it takes the disk for full.
}

func TestADiskThatFillsBetweenTwoMeasurementsKillsNobody(t *testing.T) {
	at := disk.Small(t, "size=32m")
	stale := func(string) (int64, error) { return 1 << 30, nil }
	s := openTest(t, filepath.Join(at, "store"), Options{FreeFloor: 16 << 20, free: stale})
	defer s.Close()
	put(t, s, "before", "v")
	filler := filepath.Join(at, "filler")
	wantErr(t, os.WriteFile(filler, make([]byte, 32<<20), 0o600), syscall.ENOSPC)

	var err error
	for err == nil {
		tx := begin(t, s, store.ReadWrite)
		err = errors.Join(tx.Put([]byte("row"), make([]byte, 1000)), tx.Commit())
	}
	wantErr(t, err, store.ErrDiskFull)
	must(t, os.Remove(filler))
	put(t, s, "after", "v")
}
