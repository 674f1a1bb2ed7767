package sim

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/restore"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

func (w *world) hasFinding(i int, id string) bool {
	return slices.ContainsFunc(w.status(i).Findings, func(f dsv.Finding) bool { return f.ID == id })
}

func TestStatusWarnsUntilTheBackupsHaveAProtectedPrefix(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		wantWarning := func(when string, want bool) {
			time.Sleep(time.Second)
			for i, s := range w.nodes {
				if w.hasFinding(i, "backup-old") != want {
					w.t.Errorf("%s, %s finds %+v", when, s.id, w.status(i).Findings)
				}
			}
		}
		w.backUpAll()
		w.protect("pay")
		wantWarning("after the protection", true)
		w.backUpAll()
		wantWarning("after new backups", false)
	})
}

func TestAPracticeKeepsAwayFromTheLiveCluster(t *testing.T) {
	withTrimStory(t, func(s *trimStory) {
		ctx := s.t.Context()
		refused := func(what, words string, err error) {
			if err == nil || !strings.Contains(err.Error(), words) {
				s.t.Errorf("%s: %v", what, err)
			}
		}
		s.puts("K1", "v")
		s.files = s.backUpAll()
		s.restore(s.files, func(*slot) {})
		top, err := setup.LoadTopology(s.lay.Topology())
		s.must(err)
		again := restore.Options{Options: setup.Options{Dir: s.lay.Dir, Topology: top}, Practice: true}
		for _, file := range s.files {
			b, err := backup.Verify(ctx, file, top.Cluster.ID)
			s.must(err)
			if b.Zones == nil {
				s.t.Errorf("%s does not tell that there are no zones", file)
			}
			again.Backups = append(again.Backups, b)
		}
		s.must(restore.ByHand(again, io.Discard))

		namesake := setup.Options{Dir: filepath.Join(s.dir, "namesake"), Topology: s.topo, Dial: s.net.DialFrom("init")}
		namesake.Topology.Log.Brokers = s.broker.Addrs()
		s.must(setup.Run(ctx, namesake, io.Discard))
		refused("a rebuild beside other topics", "sim.log, sim.control of a cluster that may be live", s.rebuildLog(io.Discard, s.trustingAll()))
		if s.broker.Fake().PartitionInfo("sim.control.1", 0) != nil {
			s.t.Error("the refused rebuild has made topics")
		}
		s.must(s.broker.Fake().DeleteTopic("sim.log"))
		s.must(s.broker.Fake().DeleteTopic("sim.control"))
		s.must(s.rebuildLog(io.Discard, s.trustingAll()))
		s.restartFor(10 * time.Second)

		s.wantValues("K1", "v")
		if scope, err := s.nodes[0].replica().Settings.SettingScope(); err != nil || !scope.Practice || !s.hasFinding(0, "practice") {
			s.t.Errorf("the cluster is not marked: %+v, %v", scope, err)
		}
		const practice = "restored for practice"
		_, err = s.backup(0)
		refused("a backup", practice, err)
		refused("another log", practice, s.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		tool, key := s.openTool(io.Discard)
		defer tool.Close()
		refused("a new operator key", practice, rekey.Replace(ctx, tool, key, ""))
	})
}

// The operator repeats the same command, whether or not the nodes have found the new log meanwhile.
func TestTheRebuildOfARestoreCanBreakOff(t *testing.T) {
	for _, at := range []string{"writing into the new topics", "the new topics are complete"} {
		withTrimStory(t, func(s *trimStory) {
			s.puts("K1", "v")
			s.files = s.backUpAll()
			s.restore(s.files, func(*slot) {})
			how := s.trustingAll()

			ctx, interrupt := context.WithCancel(s.t.Context())
			defer interrupt()
			tool, key := s.openTool(&trigger{on: at, f: interrupt})
			if err := rebuild.Run(ctx, tool, key, how); err == nil {
				s.t.Fatalf("the rebuild has not broken off at %q", at)
			}
			s.must(tool.Close())
			s.restartFor(30 * time.Second)

			s.must(s.rebuildLog(io.Discard, how))
			s.restartFor(10 * time.Second)
			s.wantValues("K1", "v")
			if _, err := os.Stat(filepath.Join(s.lay.Dir, "restored")); err == nil {
				s.t.Errorf("after a break at %q, the restore never ends", at)
			}
		})
	}
}

func TestAPositionFromBeforeARestoreGuardsAWrite(t *testing.T) {
	long.Only(t)
	withTrimStory(t, func(s *trimStory) {
		path := simPath("K1")
		guardedPut := func() dsv.Op {
			c, session, _ := s.session(0)
			found, err := c.Secrets.Get(s.t.Context(), session, path, dsv.ReadOptions{})
			s.must(err)
			return dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("next")),
				IfVersion: &found.Version, IfUnchangedSince: found.Position.String()}
		}
		s.puts("K1", "a")
		s.files = s.backUpAll()
		s.puts("K1", "lost")
		late := guardedPut()
		s.restore(s.files, func(*slot) {})
		s.must(s.rebuildLog(io.Discard, s.trustingAll()))
		s.restartFor(10 * time.Second)
		s.puts("K1", "b")
		if err := s.write(0, path.NS, late); dsv.CodeOf(err) != dsv.CodeVersionMismatch {
			t.Errorf("a write that builds on the lost version 2: %v", err)
		}
		s.must(s.write(0, path.NS, guardedPut()))
		s.wantValues("K1", "a", "b", "next")
	})
}

// The machines still have data of the old cluster, or of a first attempt with other backups.
func TestLeftoverDataDoesNotWinOverTheBackups(t *testing.T) {
	long.Only(t)
	withTrimStory(t, func(s *trimStory) {
		wantRefusal := func(nodes string) {
			t.Helper()
			how := s.trustingAll()
			how.Newest = true
			err := s.rebuildLog(io.Discard, how)
			if err == nil || !strings.Contains(err.Error(), "the data of "+nodes+" is not from the backups") {
				t.Fatalf("with other data on %s: %v", nodes, err)
			}
		}
		restartOn := func(i int, data, backupFile string) {
			s.stopNode(i)
			s.nodes[i].data = data
			if backupFile != "" {
				content, err := os.ReadFile(backupFile)
				s.must(err)
				s.must(os.WriteFile(filepath.Join(data, recovery.RestoreFile), content, 0o600))
			}
			s.start(i)
			time.Sleep(10 * time.Second)
		}
		dataDirs := func() []string { return lists.Map(s.nodes[:3], func(n *slot) string { return n.data }) }

		s.puts("K1", "a")
		s.backUpNext()
		earlier := filepath.Join(s.dir, "earlier")
		s.must(os.Rename(s.files[0], earlier))
		s.files = nil
		s.puts("K1", "b")
		for range 3 {
			s.backUpNext()
		}
		s.do("K1", dsv.Op{Kind: dsv.OpPurge})
		old := dataDirs()
		s.restore(s.files, func(*slot) {})
		restored := dataDirs()

		for i, data := range old {
			restartOn(i, data, "")
		}
		wantRefusal("n1, n2, n3")
		for i, backupFile := range []string{earlier, "", ""} {
			restartOn(i, restored[i], backupFile)
		}
		wantRefusal("n1")
		restartOn(0, restored[0], s.files[0])
		s.must(s.rebuildLog(io.Discard, s.trustingAll()))
		s.restartFor(10 * time.Second)
		s.wantValues("K1", "a", "b")
	})
}
