package sim

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// trimStory is a cluster whose secrets have max_versions, and are written between its backups.
type trimStory struct {
	*world
	kept  auth.Token
	files []string
}

func withTrimStory(t *testing.T, f func(s *trimStory)) { withTrimStoryIn(t, 1, f) }

func withTrimStoryIn(t *testing.T, partitions int, f func(s *trimStory)) {
	withPartitions(t, partitions, func(w *world) {
		s := &trimStory{world: w, kept: auth.NewToken()}
		verbs := strings.Fields("read history create update delete destroy import observe")
		issue, err := auth.Issue(s.kept, auth.TokenRequest{Name: "kept", Prefixes: []string{""}, Verbs: verbs})
		w.must(err)
		w.administer(issue)
		w.token = s.kept.Text()
		f(s)
	})
}

func (s *trimStory) do(key string, op dsv.Op) {
	op.Key = simPath(key).Key
	s.must(s.write(0, simPath(key).NS, op))
}

func (s *trimStory) limit(key string, versions int64) {
	change := &dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: &versions}}
	s.do(key, dsv.Op{Kind: dsv.OpSetMetadata, Metadata: change})
}

func (s *trimStory) puts(key string, values ...string) {
	for _, value := range values {
		s.put(0, simPath(key), value)
	}
}

// backUpNext backs up the first node that has no backup yet.
func (s *trimStory) backUpNext() { s.backUpNextWhile(func() {}) }

// backUpNextWhile calls during between the header of the backup and its rows.
func (s *trimStory) backUpNextWhile(during func()) {
	time.Sleep(time.Second)
	i := len(s.files)
	var b bytes.Buffer
	s.must(s.askAsAdmin(i).Backup(context.Background(), func(r *recovery.Reader) error {
		during()
		return r.Copy(&b, nil)
	}))
	s.files = append(s.files, filepath.Join(s.dir, string(s.nodes[i].id)+".dsvbackup"))
	s.must(os.WriteFile(s.files[i], b.Bytes(), 0o600))
	time.Sleep(time.Second)
}

func (s *trimStory) trustingAll() rebuild.Options {
	how := rebuild.Options{Keep: []string{s.kept.ID}}
	for _, n := range s.nodes[:len(s.files)] {
		how.Trust = append(how.Trust, string(n.id))
	}
	return how
}

// restoreAll restores from all backups, waits until no shard is missing, and returns what the rebuild has said.
func (s *trimStory) restoreAll() string { return s.restoreAllBy(s.trustingAll()) }

// restoreAllBy is restoreAll with other choices. If these accept losses, it checks that the rebuild needs that.
func (s *trimStory) restoreAllBy(how rebuild.Options) string {
	compareWithExtract := s.extractAll()
	s.restore(s.files, func(*slot) {})
	said := new(strings.Builder)
	if how.Newest && dsv.KindOf(s.rebuildLog(io.Discard, s.trustingAll())) != dsv.KindConflict {
		s.t.Fatal("the rebuild loses secrets unasked")
	}
	s.must(s.rebuildLog(said, how))
	s.restartFor(30 * time.Second)
	s.checkQuiet()
	compareWithExtract(said.String())
	return said.String()
}

// wantValues compares the value of each version of a secret. That of a destroyed one is empty.
func (s *trimStory) wantValues(key string, values ...string) {
	s.t.Helper()
	c, session, _ := s.session(0)
	for i, want := range values {
		e, err := c.Secrets.Entry(context.Background(), session, simPath(key), uint64(i+1))
		if got := string(e.Value.Reveal()); err != nil || got != want || (e.Version.State == dsv.VersionDestroyed) != (want == "") {
			s.t.Errorf("version %d of %s is %q (%v), want %q", i+1, key, got, err, want)
		}
	}
}

func (s *trimStory) wantSaid(said string, lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		if !strings.Contains(said, line) {
			s.t.Errorf("the rebuild does not say %q:\n%s", line, said)
		}
	}
}

func TestRestoreAcrossTrimsAndDestroys(t *testing.T) {
	withTrimStory(t, func(s *trimStory) {
		for _, key := range []string{"one", "purged", "named", "trimmed"} {
			s.limit(key, 1)
			s.puts(key, "a")
		}
		s.puts("lowered", "a", "b", "c")
		s.puts("past", "a", "b")
		s.backUpNext()
		s.puts("one", "b", "c")
		s.limit("lowered", 1)
		s.puts("lowered", "d")
		s.puts("purged", "b")
		s.do("purged", dsv.Op{Kind: dsv.OpPurge})
		s.do("named", dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{1}})
		s.puts("trimmed", "b")
		s.do("trimmed", dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{1}})
		s.kill(true, s.nodes[1])
		s.start(1)
		s.ready(1)
		s.backUpNext()
		s.do("past", dsv.Op{Kind: dsv.OpDestroy, Versions: []uint64{1}})
		s.backUpNext()
		if s.status(0).Backup.Restorable.IsZero() {
			s.t.Error("status counts no set")
		}

		said := s.restoreAll()
		s.wantValues("one", "a")
		s.wantValues("lowered", "a", "b", "c")
		s.wantValues("past", "", "b")
		for _, key := range []string{"purged", "named", "trimmed", "past"} {
			s.wantValues(key, "")
			s.wantSaid(said, "destroyed between the backups, and so restored as destroyed: version 1 of "+simPath(key).String())
		}
		s.wantSaid(said, "the topology: none. ANY OTHER PREFIX COMES BACK UNPROTECTED")
		if strings.Contains(said, "WARNING") {
			s.t.Errorf("the rebuild warns:\n%s", said)
		}
	})
}

// missPut lets a node miss the shard of a new version, which is trimmed before the node can repair it. The other
// nodes are backed up meanwhile.
func (s *trimStory) missPut(i int, key string, between func()) {
	s.stopNode(i)
	s.puts(key, "missed")
	between()
	s.puts(key, "later")
	s.start(i)
	s.ready(i)
	s.checkQuiet()
}

func TestBackupsThatLackATrimmedShardAreNoSet(t *testing.T) {
	long.Only(t)
	withTrimStory(t, func(s *trimStory) {
		s.limit("one", 1)
		s.missPut(2, "one", func() {
			s.backUpNext()
			s.backUpNext()
		})
		s.backUpNext()
		if at := s.status(0).Backup.Restorable; !at.IsZero() {
			s.t.Errorf("status counts a set from %v", at)
		}
		how := s.trustingAll()
		how.Newest = true
		s.wantSaid(s.restoreAllBy(how), "lost, since max_versions", simPath("one").String(), "WARNING: backups of other nodes")
		s.wantValues("one", "")
	})
}

// The newest three of four backups are no set, but an older snapshot has all its shards.
func TestRestoreTakesTheSnapshotThatHasItsShards(t *testing.T) {
	long.Only(t)
	withTrimStory(t, func(s *trimStory) {
		s.limit("one", 1)
		s.puts("one", "a")
		s.backUpNext()
		s.missPut(3, "one", func() {
			s.backUpNext()
			s.backUpNext()
		})
		s.backUpNext()
		if s.status(0).Backup.Restorable.IsZero() {
			s.t.Error("status counts no set")
		}
		s.wantSaid(s.restoreAll(), "so an older backup is used")
		s.wantValues("one", "a")
	})
}
