package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/restore"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/long"
)

// restore makes new machines from backups and has custodians unseal them. They wait for their first log then. move may change the address of a node.
func (w *world) restore(files []string, move func(*slot)) {
	top, err := setup.LoadTopology(w.lay.Topology())
	w.must(err)
	for i := range w.nodes {
		w.stopNode(i)
	}
	w.stop()
	w.keepers.Wait()
	w.must(w.broker.Close())
	w.moves++
	w.startBroker()
	t := setup.Topology{Cluster: w.topo.Cluster, Quorum: top.Quorum, Log: w.topo.Log, Keepers: w.topo.Keepers}
	t.Log.Brokers = w.broker.Addrs()
	t.Protected = top.Protected
	for _, s := range w.nodes {
		move(s)
		t.Nodes = append(t.Nodes, s.described())
	}
	var all []backupset.Backup
	for _, f := range files {
		b, err := backup.Verify(context.Background(), f, top.Cluster.ID)
		w.must(err)
		all = append(all, b)
	}
	old := w.lay
	w.lay = setup.Layout{Dir: filepath.Join(w.dir, fmt.Sprint("new", w.moves))}
	w.must(restore.ByHand(restore.Options{Options: setup.Options{Dir: w.lay.Dir, Topology: t}, Backups: all}, new(strings.Builder)))
	key, err := os.ReadFile(old.OperatorKey(1))
	w.must(err)
	w.must(os.WriteFile(w.lay.OperatorKey(1), key, 0o600))
	w.startKeepers()
	for i, s := range w.nodes {
		s.data = filepath.Join(w.lay.Node(s.id), "data")
		if i < len(all) {
			w.must(os.MkdirAll(s.data, 0o700))
			w.must(backup.Get(context.Background(), all[i].File, all[i].SHA256, s.data))
		}
		w.start(i)
	}
	time.Sleep(10 * time.Second)
	for i := 1; i <= 2; i++ {
		k, err := custodian.ReadKey(old.CustodianKey(fmt.Sprint("person-", i)))
		w.must(err)
		k.Cluster, err = custodian.ReadCluster(w.lay.CustodianCluster())
		w.must(err)
		k.Dial = w.net.DialFrom("person")
		k.QueryNodes(context.Background(), true)
	}
	time.Sleep(10 * time.Second)
}

// takes reports whether the node serves, and accepts a token.
func (s *slot) takes(token dsv.Secret) bool {
	select {
	case <-s.get().Ready():
		_, err := s.get().Gateway().Auth.Authenticate(context.Background(), token)
		return err == nil
	default:
		return false
	}
}

// takes returns how many nodes do.
func (w *world) takes(token dsv.Secret) int {
	return lists.Count(w.nodes, func(s *slot) bool { return s.takes(token) })
}

// restoreAndLose restores a cluster with a token that was revoked after the backups, and returns that token and the error of the
// first rebuild. It calls lose when the nodes have taken the snapshot of the new log, and have read no further.
func (w *world) restoreAndLose(lose func()) (dsv.Secret, error) {
	w.put(0, simPath("K1"), "value")
	old := auth.NewToken()
	s, err := auth.Issue(old, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
	w.must(err)
	w.administer(s)
	time.Sleep(15 * time.Second)
	files := w.backUpAll()
	w.administer(auth.Revocation(old.ID))
	w.restore(files, func(*slot) {})
	done := make(chan struct{})
	hold := func() {
		defer close(done)
		for held := map[int]bool{}; len(held) < len(w.nodes); time.Sleep(5 * time.Millisecond) {
			for i, s := range w.nodes {
				if r := s.replica(); r != nil && r.Log.Generation() > 0 {
					held[i] = true
					w.net.CutBoth(host(i), brokerHost)
				}
			}
		}
		lose()
		w.healLog()
	}
	for i := range w.nodes {
		w.net.DelayBoth(host(i), brokerHost, 20*time.Millisecond)
	}
	err = w.rebuildLog(&trigger{on: "the new topics are complete", f: func() { go hold() }}, rebuild.Options{})
	<-done
	w.restartFor(30 * time.Second)
	return old.Text(), err
}

// The snapshot of a restore has the old tokens. Only records of its first log revoke them.
func TestARestoreWhoseLogIsLostRevivesNoToken(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		firstKey := w.lay.MemberKey("n5")
		old, err := w.restoreAndLose(func() {
			w.must(w.broker.Fake().DeleteTopic("sim.log.1"))
			w.must(w.broker.Fake().DeleteTopic("sim.control.1"))
		})
		if err == nil {
			w.t.Error("the restore counts as ended")
		}
		w.must(os.Remove(filepath.Join(w.lay.Dir, "log.config"))) // as the next run would advise
		key := w.lay.MemberKey("n5")
		w.must(os.Rename(key, key+".away"))
		other, err := os.ReadFile(firstKey)
		w.must(err)
		for _, how := range []string{"without a member's key", "with another one"} {
			if err := w.rebuildLog(io.Discard, rebuild.Options{Newest: true}); err == nil || !strings.Contains(err.Error(), "member.key") {
				w.t.Fatalf("%s: %v", how, err)
			}
			w.must(os.WriteFile(key, other, 0o600))
		}
		w.must(os.Rename(key+".away", key))
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(30 * time.Second)
		fresh, err := os.ReadFile(w.lay.Token())
		w.must(err)
		if stale, good := w.takes(old), w.takes(dsv.SecretOf(bytes.TrimSpace(fresh))); stale > 0 || good < len(w.nodes) {
			w.t.Errorf("%d nodes take the revoked token, and %d the new one", stale, good)
		}
	})
}

func TestARestoreWithoutItsControlTopicRevivesNoToken(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		old, _ := w.restoreAndLose(func() { w.must(w.broker.Fake().DeleteRecords("sim.control.1", 0, -1)) })
		if stale := w.takes(old); stale > 0 {
			w.t.Errorf("%d nodes take the revoked token", stale)
		}
	})
}

// The notes of a restore stay if its last step was interrupted. Long after that, they are no reason to restore again.
func TestOldNotesOfARestoreAdviseNoOther(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		w.must(os.WriteFile(filepath.Join(w.lay.Dir, "restored"), []byte("00ff\nn1\n"), 0o600))
		for i := range w.nodes {
			w.stopNode(i)
		}
		if err := w.rebuildLog(io.Discard, rebuild.Options{}); err == nil || !strings.Contains(err.Error(), "start and unseal the nodes") {
			w.t.Errorf("while no node answers: %v", err)
		}
	})
}
