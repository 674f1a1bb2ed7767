package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

// elsewhere returns a key that lies in the other one of two partitions.
func elsewhere(key string) string {
	for c := 'a'; ; c++ {
		other := fmt.Sprintf("z%c-%s", c, key)
		if meta.PartitionOf(simPath(other).NS, 2) != meta.PartitionOf(simPath(key).NS, 2) {
			return other
		}
	}
}

// imports writes a copy with one version for each value. An empty one arrives as destroyed.
func (s *trimStory) imports(key string, values ...string) {
	for i, value := range values {
		now := dsv.Time{Time: time.Now()}
		in := &dsv.ImportedVersion{Version: uint64(i + 1), Intervals: []dsv.Interval{{From: now}}, Last: i == len(values)-1, Destroyed: value == ""}
		if !in.Last {
			in.Intervals[0].To = now
		}
		op := dsv.Op{Kind: dsv.OpImport, Import: in}
		if !in.Destroyed {
			op.Value = dsv.SecretOf([]byte(value))
		}
		s.do(key, op)
	}
}

// move writes what dsvctl secret move does.
func (s *trimStory) move(from, to string, values ...string) {
	s.do(from, s.copyForMove(from, to, values...))
}

// moveTogether moves keys of one namespace elsewhere, and purges them in one transaction.
func (s *trimStory) moveTogether(keys []string, values ...string) {
	purges := lists.Map(keys, func(key string) dsv.Op { return s.copyForMove(key, elsewhere(key), values...) })
	c, session, _ := s.session(0)
	_, err := c.Secrets.Batch(context.Background(), session, simPath(keys[0]).NS, purges, gateway.Meta{})
	s.must(err)
}

// copyForMove imports the copy, and returns the purge that ends the move.
func (s *trimStory) copyForMove(from, to string, values ...string) dsv.Op {
	c, session, _ := s.session(0)
	history, err := c.Secrets.History(context.Background(), session, simPath(from), dsv.ReadOptions{})
	s.must(err)
	s.imports(to, values...)
	return dsv.Op{Kind: dsv.OpPurge, Key: simPath(from).Key, IfUnchangedSince: history.Position.String(), MovedTo: simPath(to).String()}
}

func (s *trimStory) wantNoValue(keys ...string) {
	s.t.Helper()
	c, session, _ := s.session(0)
	for _, key := range keys {
		_, err := c.Secrets.Get(context.Background(), session, simPath(key), dsv.ReadOptions{})
		if kind := dsv.KindOf(err); kind != dsv.KindNotFound && kind != dsv.KindGone {
			s.t.Errorf("a read of %s: %v", key, err)
		}
	}
}

func TestRestoreAcrossMoves(t *testing.T) {
	withTrimStoryIn(t, 2, func(s *trimStory) {
		for _, key := range strings.Fields("unmarked early near across during back reused purged named all twice trimmed batch1 batch2 batch3") {
			s.puts(key, "a", "b")
		}
		s.move("early", elsewhere("early"), "a", "b")
		s.puts(elsewhere("named"), "of an earlier secret") // The copy's versions get other numbers in their rows.
		s.do(elsewhere("named"), dsv.Op{Kind: dsv.OpPurge})
		s.backUpNext()

		s.imports(elsewhere("unmarked"), "a", "b")
		s.do("unmarked", dsv.Op{Kind: dsv.OpPurge})
		s.move("near", "near2", "a", "b")
		for _, key := range strings.Fields("across back reused purged named all twice") {
			s.move(key, elsewhere(key), "a", "b")
		}
		s.moveTogether([]string{"batch1", "batch2", "batch3"}, "a", "b")
		s.move(elsewhere("back"), "back", "a", "b")
		s.puts("reused", "of a later secret")
		s.do("reused", dsv.Op{Kind: dsv.OpPurge})
		s.limit("trimmed", 1)
		s.puts("trimmed", "c")
		s.move("trimmed", elsewhere("trimmed"), "", "", "c")
		s.wantNoValue("near", "across")
		s.kill(true, s.nodes[1])
		s.start(1)
		s.ready(1)
		s.backUpNextWhile(func() { s.move("during", elsewhere("during"), "a", "b") })

		s.do(elsewhere("purged"), dsv.Op{Kind: dsv.OpPurge})
		s.do(elsewhere("batch2"), dsv.Op{Kind: dsv.OpPurge})
		s.do(elsewhere("named"), dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{1}})
		s.do(elsewhere("all"), dsv.Op{Kind: dsv.OpDestroy, All: true})
		s.move(elsewhere("twice"), "twice2", "a", "b")
		s.do("twice2", dsv.Op{Kind: dsv.OpPurge})
		s.backUpNext()
		if s.status(0).Backup.Restorable.IsZero() {
			s.t.Error("status counts no set")
		}

		_, _, err := s.backupSet().Secret(context.Background(), simPath(elsewhere("across")), 0)
		if !strings.Contains(fmt.Sprint(err), "ask for "+simPath("across").String()) {
			s.t.Errorf("an extract of the new name does not tell the old one: %v", err)
		}

		said := s.restoreAll()
		for _, key := range strings.Fields("near across during back reused trimmed batch1 batch3") {
			s.wantValues(key, "a", "b")
			s.wantSaid(said, "restored under its old name: "+simPath(key).String())
		}
		s.wantValues(elsewhere("early"), "a", "b")
		s.wantValues("named", "", "b")
		// Without moved_to, a copy and a purge leave a secret under neither name.
		for _, key := range strings.Fields("unmarked purged all twice batch2") {
			s.wantValues(key, "", "")
			s.wantNoValue(elsewhere(key))
		}
		s.wantNoValue("early", "twice2")
		s.move("across", elsewhere("across"), "a", "b")
		s.wantValues(elsewhere("across"), "a", "b")
	})
}

// Two of four backups have the shards, and none is trusted. A restore must not take the destroy for a loss.
func TestBackupsLackWhatWasDestroyedAfterAMove(t *testing.T) {
	long.Only(t)
	withTrimStoryIn(t, 2, func(s *trimStory) {
		s.puts("leaked", "a", "b")
		time.Sleep(15 * time.Second)
		s.backUpNext()
		s.backUpNext()
		s.move("leaked", elsewhere("leaked"), "a", "b")
		s.do(elsewhere("leaked"), dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{2}})
		time.Sleep(time.Second)
		s.backUpNext()
		s.backUpNext()

		said := s.restoreAllBy(rebuild.Options{Keep: []string{s.kept.ID}})
		s.wantSaid(said, "destroyed between the backups, and so restored as destroyed: version 2 of "+simPath("leaked").String())
		s.wantValues("leaked", "a", "")
	})
}

// wantLoudLoss checks that the check and the rebuild both tell of a moved secret that the backups lack.
func (s *trimStory) wantLoudLoss(key, why string) {
	report, err := s.backupSet().Check(context.Background(), extract.Selection{})
	if !report.Has(extract.Lost) || !strings.Contains(fmt.Sprint(report.Findings), simPath(key).String()+" was moved to") {
		s.t.Errorf("the check finds %v, %v", report.Findings, err)
	}

	s.restore(s.files, func(*slot) {})
	how := s.trustingAll()
	said := new(strings.Builder)
	if err := s.rebuildLog(said, how); dsv.KindOf(err) != dsv.KindConflict {
		s.t.Fatalf("the rebuild does not refuse: %v\n%s", err, said)
	}
	s.wantSaid(said.String(), why, simPath(key).String())
	how.Newest = true
	s.must(s.rebuildLog(said, how))
	s.restartFor(30 * time.Second)
	s.wantNoValue(key, elsewhere(key))
}

func TestBackupsThatLackAMovedShardAreNoSet(t *testing.T) {
	long.Only(t)
	withTrimStoryIn(t, 2, func(s *trimStory) {
		s.stopNode(2)
		s.puts("one", "a")
		s.backUpNext()
		s.backUpNext()
		s.move("one", elsewhere("one"), "a")
		s.start(2)
		s.ready(2)
		s.checkQuiet()
		s.backUpNext()
		status := s.status(0)
		if !status.Backup.Restorable.IsZero() || !strings.Contains(fmt.Sprintf("%+v", status), "the newest backups do not fit together") {
			s.t.Errorf("status does not warn: %+v", status)
		}
		if !strings.Contains(fmt.Sprintf("%+v", status), "run them all now") {
			s.t.Errorf("status does not say how to get a set: %+v", status)
		}
		s.wantLoudLoss("one", "lost, since its move to")
	})
}

// Three backups are a set. With a fourth, a trim sends the partition of the new name back to the oldest backup,
// while that of the old name stays after the move.
func TestRestoreRefusesToTearAMove(t *testing.T) {
	long.Only(t)
	withTrimStoryIn(t, 2, func(s *trimStory) {
		neighbour := elsewhere("one") + "2"
		s.limit(neighbour, 1)
		s.puts(neighbour, "a")
		s.puts("one", "a")
		s.backUpNext()
		s.move("one", elsewhere("one"), "a")
		s.missPut(3, neighbour, func() {
			s.backUpNext()
			s.backUpNext()
		})
		got, _, err := s.backupSet().Secret(context.Background(), simPath("one"), 0)
		if err != nil || string(got.Value.Reveal()) != "a" {
			s.t.Errorf("the first three backups give %q, %v", got.Value.Reveal(), err)
		}
		s.backUpNext()
		s.wantLoudLoss("one", "is missing under both names")
	})
}
