package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// testDir returns a data directory at path that has no floor and logs nothing.
func testDir(path string) *dataDir {
	return &dataDir{path: path, seal: &seal{}, logger: slog.New(slog.DiscardHandler)}
}

// What a node says of a store that it cannot use is followed on all nodes at once,
// as after an upgrade. Nobody may be told to throw away stores that are sound, nor
// more than one.
func TestAdviceForAStore(t *testing.T) {
	dir := testDir("/data")
	if s := dir.withAdvice(fmt.Errorf("store: open d: %w", store.ErrVersion)).Error(); strings.Contains(s, "move") || !strings.Contains(s, "keep the directory") {
		t.Errorf("another version: %s", s)
	}
	for _, part := range []string{"nothing was changed", "its programs", "release 0.1", "docs/operate/upgrade-older.md#an-old-data-directory"} {
		if s := dir.withAdvice(store.ErrVersion).Error(); !strings.Contains(s, part) {
			t.Errorf("another version: it does not say %q: %s", part, s)
		}
	}
	for _, cause := range []error{store.ErrCorrupt, store.ErrWrongKey, state.ErrDamaged} {
		s := dir.withAdvice(fmt.Errorf("store: open d: %w", cause)).Error()
		for _, part := range []string{"only if `dsvctl nodes may-stop` says yes to this node", "docs/runbooks/disk-damaged.md", "move /data/store away", "one node at a time", "keep what you moved until"} {
			if !strings.Contains(s, part) {
				t.Errorf("%v: it does not say %q: %s", cause, part, s)
			}
		}
	}
}

// A node that starts on a full disk waits, sealed, and says why; any other fault
// of its store ends the start.
func TestStartOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := testDir("/data")
		began := time.Now()
		damaged := fmt.Errorf("store: open d: %w", store.ErrCorrupt)
		err := dir.retryWhileFull(t.Context(), func() error {
			if time.Since(began) < time.Hour {
				return fmt.Errorf("store: open d: %w: 0 bytes free", store.ErrDiskFull)
			}
			if why := fmt.Sprint(dir.seal.cause()); !strings.Contains(why, "0 bytes free") {
				t.Errorf("sealed because %q", why)
			}
			return damaged
		})
		if err != damaged || time.Since(began) > time.Hour+diskFullRetryInterval {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, full := range []error{store.ErrDiskFull, &os.PathError{Op: "write", Path: "root.check", Err: syscall.ENOSPC}} {
			if err := dir.retryWhileFull(ctx, func() error { return full }); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%v, and a node that is told to stop: %v", full, err)
			}
		}
	})
}

// A start under the root key of the last one writes nothing into the data
// directory: there may be no room.
func TestKnownRootKeyIsNotWrittenAgain(t *testing.T) {
	dir := testDir(filepath.Join(t.TempDir(), "data"))
	key := &rootKey{dir: dir}
	first, next := keeper.Check{Generation: 1, Value: [32]byte{1}}, keeper.Check{Generation: 2, Value: [32]byte{2}}
	var known *keeper.Check
	for _, c := range []keeper.Check{first, next} {
		if err := key.saveCheck(t.Context(), known, c); err != nil {
			t.Fatal(err)
		}
		opt, err := dir.obtainOptions()
		if err != nil || opt.Known == nil || *opt.Known != c {
			t.Fatalf("%+v, %v, want %+v", opt.Known, err, c)
		}
		known = opt.Known
	}
	dir.path = filepath.Join(dir.checkFile(), "no directory")
	if err := key.saveCheck(t.Context(), known, next); err != nil {
		t.Errorf("the same once more: %v", err)
	}
	if err := key.saveCheck(t.Context(), known, first); err == nil {
		t.Error("the test does not see whether anything is written")
	}
}

// A node whose file names other keepers would ask those at its next start, unless reshare has stored its own.
func TestEditedKeepers(t *testing.T) {
	at := func(third string) []dsv.KeeperAddress {
		return []dsv.KeeperAddress{{Keeper: "k1", Addr: "a:1"}, {Keeper: "k2", Addr: "b:1"}, {Keeper: "k3", Addr: third}}
	}
	dir := testDir(t.TempDir())
	n := &Node{dir: dir, key: &rootKey{dir: dir}, creds: &credentials{}, custodians: &custodians{}, files: &fileWatcher{}}
	var err error
	if n.key.keepers, err = keeper.NewClient(keeper.ClientConfig{Cluster: "c", Node: "n1", Threshold: 2, Keepers: at("c:1"), Insecure: true}); err != nil {
		t.Fatal(err)
	}
	n.key.setFileKeepers(dsv.KeeperSet{Threshold: 2, Keepers: at("d:1")})
	if f := n.startObstacle(); f == nil || !strings.Contains(f.Error(), "different keepers") {
		t.Errorf("it says %v", f)
	}
	if err := os.WriteFile(n.dir.keepersFile(), nil, 0o600); err != nil || n.startObstacle() != nil {
		t.Errorf("after a reshare it says %v, %v", n.startObstacle(), err)
	}
}
