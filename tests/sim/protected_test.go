package sim

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// protect is dsvctl protect, and returns what that says.
func (w *world) protect(prefix string) string {
	var said strings.Builder
	tool, key := w.openTool(&said)
	defer tool.Close()
	_, err := protect.Add(context.Background(), tool, key, dsv.Protected{prefix}, func(dsv.Protected) error { return nil })
	w.must(err)
	time.Sleep(5 * time.Second)
	return said.String()
}

func (w *world) wantProtected(when string, prefixes ...string) {
	w.t.Helper()
	for _, s := range w.nodes {
		for _, prefix := range prefixes {
			q := replica.FetchRequest{Path: core.Path(prefix, "K"), ShardOnly: true}
			_, err := s.get().Holder().FetchOwn(context.Background(), q, audit.Caller{})
			if dsv.CodeOf(err) != dsv.CodeProtected {
				w.t.Errorf("%s, %s answers about %s: %v", when, s.id, prefix, err)
			}
		}
	}
}

// keepDirectory returns a function that takes the operator's directory back to now.
func (w *world) keepDirectory() (goBack func()) {
	texts := map[string][]byte{}
	for _, file := range []string{w.lay.Topology(), filepath.Join(w.lay.Dir, "log.config")} {
		text, err := os.ReadFile(file)
		w.must(err)
		texts[file] = text
	}
	return func() {
		for file, text := range texts {
			w.must(os.WriteFile(file, text, 0o600))
		}
	}
}

func (w *world) deleteFirstLog() {
	w.must(w.broker.Fake().DeleteTopic("sim.log"))
	w.must(w.broker.Fake().DeleteTopic("sim.control"))
	time.Sleep(30 * time.Second)
}

func TestAStaleDirectoryKeepsTheProtection(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		goBack := w.keepDirectory()
		w.protect("pay")
		goBack()
		w.protect("bank")
		goBack()
		w.deleteFirstLog()
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(10 * time.Second)
		w.wantProtected("after the rebuild", "pay", "bank")
	})
}

func TestARebuildKeepsAProtectionThatNoNodeHasRead(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		for i := range w.nodes {
			w.stopNode(i)
		}
		if said := w.protect("pay"); !strings.Contains(said, "n5 has not confirmed") {
			w.t.Errorf("the command says:\n%s", said)
		}
		w.deleteFirstLog()
		for i := range w.nodes {
			w.start(i)
		}
		w.restartFor(30 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(10 * time.Second)
		w.wantProtected("after the rebuild", "pay")
	})
}

// The backups know only one prefix, and the topology only the other.
func TestARestoreProtectsWhatBackupsOrTopologyKnow(t *testing.T) {
	withTLS(t, func(w *world) {
		w.protect("pay")
		files := w.backUpAll()
		w.protect("bank")
		text, err := os.ReadFile(w.lay.Topology())
		w.must(err)
		before, after, found := strings.Cut(string(text), "protected: [bank, pay]")
		if !found {
			w.t.Fatalf("the topology is:\n%s", text)
		}
		w.must(os.WriteFile(w.lay.Topology(), []byte(before+"protected: [bank]"+after), 0o600))

		w.restore(files, func(*slot) {})
		var said strings.Builder
		w.must(w.rebuildLog(&said, rebuild.Options{}))
		w.restartFor(10 * time.Second)
		w.wantProtected("after the restore", "pay", "bank")
		if !strings.Contains(said.String(), "clients of bank, pay the new fingerprint") {
			w.t.Errorf("the rebuild says:\n%s", &said)
		}
	})
}

// The new log begins with the snapshot of two nodes that never read the protection. The others keep their shards.
func TestAnOlderSnapshotOpensNoProtectedShard(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.stopNode(3)
		w.stopNode(4)
		w.protect("pay")
		for i := range 3 {
			w.stopNode(i)
		}
		w.deleteFirstLog()
		w.start(3)
		w.start(4)
		w.restartFor(30 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Newest: true}))

		w.net.DelayBoth(host(0), brokerHost, 20*time.Millisecond)
		w.start(0)
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			w.restartEnded()
			if rep := w.nodes[0].replica(); rep != nil && rep.Partitions.Config().Epoch == 1 {
				if !rep.Partitions.Protected().Covers("pay") {
					w.t.Error("the node has forgotten the prefix")
				}
				return
			}
		}
		w.t.Error("the node never had the older state")
	})
}
