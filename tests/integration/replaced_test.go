package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/long"
)

// TestOldProcessOfAReplacedNode: a node is paused while all keepers lose their memory, and
// a new machine with its identity makes a new root key. Then the old process wakes up, while
// the new one restarts: that gets its key.
func TestOldProcessOfAReplacedNode(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.keepersFull(t)
	const i = 4
	old := w.Node(i)
	if err := old.Pause(); err != nil {
		t.Fatal(err)
	}
	for k := range w.Keepers() {
		w.restartKeeper(t, k)
	}
	dir := t.TempDir()
	start := func(log string) (stop func()) {
		out, err := os.Create(filepath.Join(dir, log))
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		c := exec.CommandContext(t.Context(), w.Program("dsvnode"), "serve", "--config", w.Layout().NodeConfig(w.NodeID(i)))
		c.Env = append(os.Environ(), "DSV_DATA_DIR="+filepath.Join(dir, "data"), "DSV_API_LISTEN="+freeAddr(t), "DSV_PEER_LISTEN="+freeAddr(t), "DSV_GOSSIP_LISTEN="+freeAddr(t))
		c.Stderr = out
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		until(t, "the new machine opens", func() error {
			text, err := os.ReadFile(out.Name())
			if err == nil && !strings.Contains(string(text), `"msg":"open"`) {
				err = fmt.Errorf("%s", text)
			}
			return err
		})
		return func() { _ = errors.Join(c.Process.Signal(syscall.SIGTERM), c.Wait()) }
	}
	time.Sleep(2 * time.Second) // for this long at least it misses its keepers
	start("first")()
	if err := errors.Join(w.PauseLog(), old.Resume()); err != nil { // the log cannot tell it yet
		t.Fatal(err)
	}
	until(t, "the old process sees that its keepers have another share", func() error {
		if !old.HasPrinted("got a share from another process of n5") {
			return errors.New(old.Output())
		}
		return nil
	})
	if err := w.ResumeLog(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-old.Exited():
	case <-time.After(limit):
		t.Error("the old process goes on")
	}
	start("second")()

	w.wipe(t, i)
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	w.ready(t, i)
	w.awaitConnected(t)
}
