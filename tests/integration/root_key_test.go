package integration

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A node that loses its disk before it has made a new root key takes the old one back from its keepers.
func TestARotationSucceedsOnlyWithANewKey(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	w := ownWorld(t, "root-key", 5, func(o *cluster.Options) { o.Drain = 30 * time.Second })
	n1, disk := w.Node(0), w.DataDir(0)
	key := func() [32]byte {
		t.Helper()
		check, err := keeper.ReadCheck(filepath.Join(disk, "root.check"))
		if err != nil {
			t.Fatal(err)
		}
		return check.Value
	}
	rotate := func() (string, int) {
		if out, code := exitOf(t, w.Ctl(t.Context(), "nodes", "may-stop", "n1", "--wait", limit.String())); code != 0 {
			return out, code
		}
		return exitOf(t, w.Ctl(t.Context(), "keys", "rotate", "n1"))
	}
	old := key()

	var out string
	var code int
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		out, code = rotate()
	}()
	t.Cleanup(func() { <-ended })
	until(t, "n1 begins, and drains", func() error {
		_, err := os.Stat(filepath.Join(disk, "retired.part"))
		return err
	})
	until(t, "n1 has answered the command", func() error {
		if s, err := w.at[1].Status(t.Context()); err != nil || s.Members[1].State != "stopping" {
			return errors.Join(err, errors.New("it is not stopping"))
		}
		return nil
	})
	file := w.Layout().NodeConfig("n1")
	conf, err := os.ReadFile(file)
	noDrain := bytes.Replace(conf, []byte("drain: 30s"), []byte("drain: 0s"), 1)
	if err := errors.Join(err, n1.Kill(), os.WriteFile(file, noDrain, 0o600), os.RemoveAll(disk), n1.Start()); err != nil {
		t.Fatal(err)
	}
	<-ended
	if key() != old || code != 5 || !strings.Contains(out, "still has its old root key") {
		t.Fatalf("the key is the old one: %v, exit code %d\n%s", key() == old, code, out)
	}

	w.healthy(t)
	if out, code := rotate(); key() == old || code != 0 {
		t.Errorf("the key is the old one: %v, exit code %d\n%s", key() == old, code, out)
	}
}
