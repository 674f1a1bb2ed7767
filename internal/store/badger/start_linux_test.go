package badger

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/patched"
)

// A directory that cannot be listed is not an empty one. A start would skip its checks and syncs, and take an empty log for damage.
func TestAFailedListingIsAnError(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "no [pattern")
	must(t, errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "00001.mem"), nil, 0o600)))
	_, err := verify(badgerdb.DefaultOptions(dir))
	wantErr(t, err, store.ErrCorrupt) // it has data and no MANIFEST
	_, err = verify(badgerdb.DefaultOptions(dir + "/gone"))
	wantErr(t, err, syscall.ENOENT)

	w, restore := &wal{dir: dir}, limit(t, syscall.RLIMIT_NOFILE, 3)
	_, err = makeRoom(Options{Dir: dir, FreeFloor: 1, free: func(string) (int64, error) { return 1 << 30, nil }})
	all := []error{err, w.dropEmpty(), w.syncAll(), w.openNewest()}
	restore()
	for _, err := range all {
		wantErr(t, err, syscall.EMFILE)
	}
}

// Here all files of a store can be read, and only the listing fails.
func TestAFailedListingSkipsNoCheck(t *testing.T) {
	dir := t.TempDir()
	must(t, openTest(t, dir, Options{}).Close())
	t.Chdir(dir)
	must(t, errors.Join(os.Chmod("MANIFEST", 0o644), os.Chmod("KEYREGISTRY", 0o644), os.Chmod(dir, 0o311)))
	defer os.Chmod(dir, 0o700)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Setfsuid(65534) // root may list anything
	defer unix.Setfsuid(os.Geteuid())
	_, err := verify(badgerOptions(Options{Dir: "."}, testKey().Reveal()))
	if e, ok := errors.AsType[*os.PathError](err); !ok || e.Path != "." {
		t.Errorf("the error is not that of the listing: %v", err)
	}
}

// The operator would move a sound store away.
func TestAnErrorOfTheDiskIsNoDamage(t *testing.T) {
	patched.Require(t, Patched())
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "MANIFEST"), 0o700)) // so that its first read fails
	_, unread := verify(badgerdb.DefaultOptions(dir))
	for cause, err := range map[error]error{syscall.EISDIR: unread, syscall.EIO: engineError(y.Wrap(syscall.EIO, "while listing"))} {
		if errors.Is(err, store.ErrCorrupt) || !errors.Is(err, cause) {
			t.Errorf("for %v: %v", cause, err)
		}
	}
}
