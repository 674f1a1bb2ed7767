package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/tests/disk"
)

// An operator moves a store away that is called damaged. A limit of the machine is no reason for that.
func TestALimitIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	put(t, s, "k", "v")
	must(t, s.Close())
	var was syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &was))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 32 << 20, Max: was.Max})) // no test of this package runs beside this one
	_, err := OpenBadger(Options{Dir: dir, EncryptionKey: testKey()})
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &was))
	if !errors.Is(err, syscall.EFBIG) || errors.Is(err, ErrCorrupt) {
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
