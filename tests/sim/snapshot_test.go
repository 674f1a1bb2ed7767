package sim

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The disk of a stopped node is put back to an earlier moment, with a clean mark that passes for the original.
func TestANodeOnAnOldSnapshotCatchesUp(t *testing.T) {
	for _, how := range []string{"from Kafka", "from its peers", "from a checkpoint"}[:long.Choose(1, 3)] {
		t.Run(how, func(t *testing.T) { withTLS(t, func(w *world) { rollBack(w, how) }) })
	}
}

func rollBack(w *world, catchUp string) {
	revoked := auth.NewToken()
	issue, err := auth.Issue(revoked, auth.TokenRequest{Name: "revoked", Prefixes: []string{""}, Verbs: []string{"list"}})
	w.must(err)
	w.administer(issue)
	w.put(0, simPath("K1"), "old")
	w.put(0, simPath("K2"), "destroyed")
	time.Sleep(time.Second)
	s := w.nodes[4]
	store := s.replica().Identity.ID()
	w.stopNode(4)
	snapshot := s.data + ".snapshot"
	w.copyData(s, snapshot)
	for _, name := range []string{"store/CLEAN", "store/STORE.LOCK"} { // A snapshot keeps their inodes.
		w.must(os.Remove(filepath.Join(snapshot, name)))
		w.must(os.Link(filepath.Join(s.data, name), filepath.Join(snapshot, name)))
	}

	w.start(4)
	w.ready(4)
	w.put(0, simPath("K1"), "new")
	w.must(w.write(0, simPath("K2").NS, dsv.Op{Kind: dsv.OpDestroy, Key: simPath("K2").Key, All: true}))
	w.administer(auth.Revocation(revoked.ID))
	time.Sleep(time.Second)
	w.stopNode(4)
	w.putBack(s, snapshot)
	switch catchUp {
	case "from its peers":
		w.net.CutBoth(host(4), brokerHost)
	case "from a checkpoint":
		w.trimLog()
	}

	w.start(4)
	select {
	case <-s.get().Ready():
	case <-s.get().Failed(): // It starts again to load the checkpoint.
	}
	if catchUp == "from Kafka" && s.replica().Identity.ID() != store {
		w.t.Fatal("this shows nothing: the store did not pass for clean")
	}
	if s.takes(revoked.Text()) {
		w.t.Error("it takes the revoked token")
	}
	w.healLog()
	w.restartFor(20 * time.Second)
	if stats := s.replica().Inspector.Stats(); !s.inSync() || stats.Shards != 2 {
		w.t.Errorf("it has %d shards and misses %d, want those of K1", stats.Shards, stats.Missing)
	}
	w.stopNode(0)
	w.stopNode(1)
	w.mustRead(4, "K1", "new")
}
