package compat

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// raiseLevel takes the last step of an upgrade, and checks what docs/operate/upgrade.md says of the time after it.
// If the release has the tree's level already, that step must do no harm.
func (old *oldCluster) raiseLevel(t *testing.T, checks []check) {
	bin := release.Tree.Bin(t)
	s := old.site

	// In this set, the backups of n1 and n2 build on those of the old nodes. That of n3 has the new level.
	across := *old
	across.content = s.content(t)
	old.settle(t)
	across.backups = []string{old.continueBackups(t, 0), old.continueBackups(t, 1)}
	old.expectBackupWarning(t)
	s.upgradeLog(t, s.lay.OperatorKey(1))
	old.settle(t)
	across.backups = append(across.backups, old.backUpWith(t, bin, 2, t.TempDir()))

	expectContent(t, s, across.content, old.samples...)
	runChecks(t, checks)
	t.Run("a new disk replays the old log", func(t *testing.T) {
		old.replayLog(t)
		if s.level6 { // The others have copies of the lost audit records.
			runChecks(t, checks)
		}
	})
	if s.level6 {
		t.Run("an unfinished rotation goes on", func(t *testing.T) {
			next := bin
			if old.release == release.Latest() { // Only some workers may be upgraded.
				next = old.bin
			}
			old.samples[0].finishRotations(t, s, next)
		})
	}
	if s.level7 {
		old.samples[1].useLevel7(t, s)
	}
	t.Run("an old secret moves with its history", func(t *testing.T) {
		token := filepath.Join(t.TempDir(), "token") // No token of 0.2 has the verb import.
		s.mustCtl(t, bin, "token", "create", "--name", "mover", "--prefix", "/", "--out", token,
			"--verb", "read,list,history,create,update,delete,destroy,import")
		s.mustCtl(t, bin, "secret", "move", "first:PARTLY", "moved:PARTLY", "--yes", "--token-file", token)
		c := s.client(t, s.lay.Token(), s.endpoints...)
		got := readSecret(t, c, "moved", dsv.Name{Key: "PARTLY"}, dsv.Strict).Values
		if want := old.content.Secrets["first:PARTLY"].Values; !slices.Equal(got, want) {
			t.Errorf("its versions are %q, want %q", got, want)
		}
	})
	t.Run("extract from backups across the upgrade", across.extract)
	// The release's own backups are restored in any case, and this set is extracted. So one second cluster is enough.
	if old.release == release.Latest() || long.Enabled() {
		t.Run("restore backups across the upgrade", func(t *testing.T) { across.restore(t) })
	}
	if old.release == release.Latest() {
		t.Run("the old dsvctl", old.useOldDsvctl)
	}
	t.Run("the replay has left the same rows", old.compareDigests)
}

// replayLog gives the last node an empty disk. Nodes send each other no state, so it must read every record that the
// release has written, and arrive at the state that the others took over from their old stores.
func (old *oldCluster) replayLog(t *testing.T) {
	s, last := old.site, old.Nodes()-1
	want := s.content(t)
	must(t, old.Node(last).Stop())
	must(t, os.RemoveAll(old.DataDir(last)))
	must(t, old.Node(last).Start())
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	must(t, old.WaitReady(ctx, last))

	for _, partition := range old.awaitSync(t)[last].Partitions {
		if partition.Begin != 0 {
			t.Fatalf("the log has lost the first records, which this test needs: %+v", partition)
		}
	}
	if diff := want.diff(s.readContent(t, old.Endpoint(last))); diff != "" {
		t.Errorf("the replay gives other content (-kept +replayed):\n%s", diff)
	}
}

// compareDigests checks that the replay has left exactly the rows that the release wrote into the other stores, also
// those that no request shows. A node tells the digest of its rows only at every 256th offset, so this first fills each
// partition up to the next one.
func (old *oldCluster) compareDigests(t *testing.T) {
	const digestEvery = 256
	c := old.site.client(t, old.Layout().Token(), old.Endpoint(0))
	partitions := old.awaitSync(t)[0].Partitions
	var writes errgroup.Group
	for _, partition := range partitions {
		var filler dsv.Path
		for n := 0; n == 0 || meta.PartitionOf(filler.NS, len(partitions)) != partition.Partition; n++ {
			var err error
			filler, err = dsv.ParsePath(fmt.Sprint("filler/", n), "KEY")
			must(t, err)
		}
		writes.Go(func() error {
			for i := range digestEvery - partition.Applied%digestEvery {
				if _, err := c.Put(t.Context(), filler, dsv.SecretOf(fmt.Append(nil, i)), nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must(t, writes.Wait())

	statuses := old.awaitSync(t)
	for _, status := range statuses {
		for i, got := range status.Partitions {
			if want := statuses[0].Partitions[i]; got.Digest == "" || got.Digest != want.Digest {
				t.Errorf("%s has %+v, and %s %+v", status.Node, got, statuses[0].Node, want)
			}
		}
	}
}

// awaitSync waits until the tree's nodes have applied the same records, and returns the status of each.
func (old *oldCluster) awaitSync(t *testing.T) (statuses []dsv.Status) {
	t.Helper()
	var nodes []*client.Client
	for _, endpoint := range old.Endpoints() {
		nodes = append(nodes, old.site.client(t, old.Layout().Token(), endpoint))
	}
	eventually(t, func() (err error) {
		statuses, err = cluster.CheckInSync(t.Context(), nodes)
		return err
	})
	return statuses
}

// continueBackups has the tree's dsvctl add a backup of node i to a copy of its old ones, and returns the new file.
func (old *oldCluster) continueBackups(t *testing.T, i int) string {
	t.Helper()
	folder := t.TempDir() // Other tests read the old one meanwhile.
	must(t, os.CopyFS(folder, os.DirFS(filepath.Dir(old.backups[i]))))
	return old.backUpWith(t, release.Tree.Bin(t), i, folder)
}

// expectBackupWarning checks that status warns of the backup jobs, unless there is no level to raise.
func (old *oldCluster) expectBackupWarning(t *testing.T) {
	t.Helper()
	bin := release.Tree.Bin(t)
	s := old.site
	eventually(t, func() error {
		out, err := s.ctl(t, bin, "", "status")
		if !old.release.HasLevel7() && strings.HasPrefix(out, "READ-ONLY") {
			err = nil // That state has an exit code of its own.
		}
		warns := strings.Contains(out, "Upgrade dsvctl everywhere, including the backup jobs")
		if err == nil && warns != (old.release.Level < format.Newest) {
			err = fmt.Errorf("at level %d of %d, status names the backup jobs: %v\n%s", old.release.Level, format.Newest, warns, out)
		}
		return err
	})
}

// upgradeLog activates the tree's level, and waits until each node has it.
func (s site) upgradeLog(t *testing.T, operatorKey string) {
	t.Helper()
	s.mustCtl(t, release.Tree.Bin(t), "log", "upgrade", "--yes", "--dir", s.lay.Dir, "--with", operatorKey)
	for _, endpoint := range s.endpoints {
		c := s.client(t, s.lay.Token(), endpoint)
		eventually(t, func() error {
			status, err := c.Status(t.Context())
			if err == nil && status.Level != format.Newest {
				err = fmt.Errorf("%s has level %d", status.Node, status.Level)
			}
			return err
		})
	}
}
