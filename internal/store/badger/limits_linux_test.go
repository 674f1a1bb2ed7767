package badger

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/patched"
)

// limit lowers a limit of this process until end is called. No test of this package runs beside another.
func limit(t *testing.T, what int, to uint64) (end func()) {
	var was syscall.Rlimit
	must(t, syscall.Getrlimit(what, &was))
	must(t, syscall.Setrlimit(what, &syscall.Rlimit{Cur: to, Max: was.Max}))
	return func() { must(t, syscall.Setrlimit(what, &was)) }
}

// An operator moves a store away that is called damaged. A limit of the machine is no reason for that.
func TestALimitIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	put(t, s, "k", "v")
	must(t, s.Close())
	end := limit(t, syscall.RLIMIT_FSIZE, 32<<20)
	_, err := Open(Options{Dir: dir, EncryptionKey: testKey()})
	end()
	if !errors.Is(err, syscall.EFBIG) || errors.Is(err, store.ErrCorrupt) {
		t.Errorf("with files of 32 MiB at most: %v", err)
	}
}

// may-stop asks CouldOpen. To give up the ballast frees bytes, and only one inode.
func TestBallastDoesNotMakeUpForInodes(t *testing.T) {
	dir := disk.Small(t, "size=1m,nr_inodes=100")
	must(t, os.WriteFile(filepath.Join(dir, ballastName), nil, 0o600))
	same(t, "with inodes it could open", CouldOpen(dir, 0), true)
	for i := range 90 {
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600))
	}
	same(t, "without, it could open", CouldOpen(dir, 0), false)
}

// The patched Badger writes a large row to its log with pwrite. A limit of the file size cuts one such call short and
// fails all later ones, while the memory map still works. Each transaction must be whole, also after a crash.
func TestAFailedPwriteLosesNoRow(t *testing.T) {
	const rows, perTxn, rowSize, maxSize = 96, 32, 64 << 10, 3 << 20
	value := func(i int) string { return strings.Repeat(fmt.Sprintf("%04d", i), rowSize/4) }
	patched.Require(t, Patched())
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	defer s.Close()
	probe, err := os.Create(filepath.Join(t.TempDir(), "probe"))
	must(t, err)
	defer probe.Close()
	must(t, probe.Truncate(2*maxSize))

	func() {
		defer limit(t, syscall.RLIMIT_FSIZE, maxSize)()
		_, err := probe.WriteAt([]byte{1}, maxSize)
		wantErr(t, err, syscall.EFBIG)
		for first := 0; first < rows; first += perTxn {
			var pairs []string
			for i := first; i < first+perTxn; i++ {
				pairs = append(pairs, fmt.Sprint(i), value(i))
			}
			put(t, s, pairs...)
		}
	}()

	crashed := openTest(t, copyDir(t, dir), Options{})
	defer crashed.Close()
	for i := range rows {
		same(t, fmt.Sprint("row ", i, " is whole"), get(t, s, fmt.Sprint(i)) == value(i), true)
		same(t, fmt.Sprint("row ", i, " is whole after a crash"), get(t, crashed, fmt.Sprint(i)) == value(i), true)
	}
}
