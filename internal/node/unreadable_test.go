package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

// Without root.check only the custodians' shares tell which key opens the store. If they cannot be read, the node must not
// take another key from the keepers: it would write shares of that one over them.
func TestUnreadableSharesStopAStart(t *testing.T) {
	dir := testDir(t.TempDir())
	if err := os.MkdirAll(filepath.Join(dir.storeDir(), "something"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.obtainOptions(); err != nil {
		t.Errorf("without shares: %v", err)
	}
	if err := os.Mkdir(dir.sharesFile(), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.obtainOptions(); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("with shares that cannot be read: %v", err)
	}
}

// A bad sector ends every start, so the node must say where to look.
func TestAdviceForAnErrorOfTheDisk(t *testing.T) {
	if s := testDir("/data").withAdvice(&os.PathError{Op: "read", Path: "MANIFEST", Err: syscall.EIO}).Error(); !strings.Contains(s, "docs/runbooks/disk-damaged.md") || strings.Contains(s, "move") {
		t.Error(s)
	}
}

// A thin volume tells only at a sync that it is full. The store then stays failed, also when there is room again.
func TestAFailedStoreWaitsForNoRoom(t *testing.T) {
	failed := errors.Join(store.ErrFailed, syscall.ENOSPC)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := testDir("/data").retryWhileFull(ctx, func() error { return failed }); err != failed {
		t.Error(err)
	}
}
