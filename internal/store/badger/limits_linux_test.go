package badger

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/disk"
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
