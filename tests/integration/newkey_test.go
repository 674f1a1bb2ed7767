package integration

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/long"
)

// A node gets a new key while it is off, Kafka loses that change, and the log is rebuilt. The node first reads
// the old log, which has its old key. It must find the new log all the same.
func TestANewKeyThatOnlyTheNewLogHas(t *testing.T) {
	long.Only(t)
	if onKafka() > 0 {
		t.Skip("it sets the log back by a copy of the embedded broker's directory")
	}
	w := ownWorld(t, "newkey", 5)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lay := w.Layout()
	ctl := func(args ...string) {
		t.Helper()
		if out, err := w.Ctl(t.Context(), append(args, "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1))...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	broker := filepath.Join(filepath.Dir(lay.Dir), "broker")
	must(errors.Join(w.Node(3).Stop(), w.Node(4).Stop()))
	must(errors.Join(w.StopLog(), os.CopyFS(broker+".old", os.DirFS(broker)), w.StartLog(t.Context())))
	ctl("nodes", "new-key", "n4")
	ctl("nodes", "new-key", "n5")
	time.Sleep(5 * time.Second) // the others read that
	must(errors.Join(w.StopLog(), os.RemoveAll(broker), os.Rename(broker+".old", broker), w.StartLog(t.Context())))
	time.Sleep(15 * time.Second) // they find the log cut, so none of them closes it
	// Somebody has prepared the file of n1 for another disk. The start for a new log is not the one that he meant.
	conf, err := os.ReadFile(lay.NodeConfig("n1"))
	must(err)
	must(os.WriteFile(lay.NodeConfig("n1"), bytes.Replace(conf, []byte("n1/data"), []byte("n1/other"), 1), 0o600))
	ctl("log", "rebuild", "--close", "--newest")
	if _, err := os.Stat(filepath.Join(lay.Node("n1"), "other")); err == nil || !bytes.Contains(conf, []byte("n1/data")) {
		t.Fatalf("n1 has left its store, or its file is not as expected:\n%s", conf)
	}
	must(errors.Join(w.Node(3).Start(), w.Node(4).Start(), w.WaitReady(t.Context(), 3), w.WaitReady(t.Context(), 4)))
}

// The store of a node is gone, and only its process has the shards. A new log must not end that process.
func TestADisklessNodeDoesNotRestart(t *testing.T) {
	long.Only(t)
	if onKafka() > 0 {
		t.Skip("it loses the log by emptying the embedded broker's directory")
	}
	w := ownWorld(t, "diskless", 5)
	dir, lay := filepath.Join(w.DataDir(1), "store"), w.Layout()
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	args := []string{"log", "rebuild", "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1)}
	if out, err := w.Ctl(t.Context(), append(args, "--close")...).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("n2: it says `its store is gone")) {
		t.Fatalf("the log is closed, and n2 cannot follow: %v\n%s", err, out)
	}
	rebuild := w.Ctl(t.Context(), args...)
	if err := errors.Join(w.LoseLog(t.Context()), rebuild.Start()); err != nil {
		t.Fatal(err)
	}
	until(t, "n2 says why it stays with the old log", func() error {
		if !strings.Contains(w.Node(1).Output(), "would come back with an empty store") {
			return errors.New("its log does not say so")
		}
		if got := w.asker(t).do(t, 1, "GET", "/readyz?verbose", ""); !strings.Contains(got.body, "the others follow a newer log") {
			return errors.New("its /readyz does not say that the others have left its log: " + got.body)
		}
		return nil
	})
	if err := errors.Join(os.Rename(dir+".away", dir), rebuild.Wait()); err != nil {
		t.Fatal(err)
	}
	w.healthy(t)
}
