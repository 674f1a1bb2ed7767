package badger

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/disk"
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
