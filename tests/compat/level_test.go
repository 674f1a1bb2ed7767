package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/compat/release"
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
	old.upgradeLog(t)
	across.backups = append(across.backups, old.backUpWith(t, bin, 2, t.TempDir()))

	expectContent(t, s, across.content, old.samples...)
	for _, c := range checks {
		t.Run(c.name, c.run)
	}
	if old.release.Short() {
		return
	}
	if s.level6 {
		t.Run("an unfinished rotation goes on", func(t *testing.T) {
			old.samples[0].finishRotations(t, s, old.bin)
		})
	}
	if s.level7 {
		old.samples[1].useLevel7(t, s)
	}
	if old.release != release.Latest() {
		return
	}
	t.Run("the old dsvctl ends children by their accessors", old.endChildren)
	t.Run("the old dsvctl works as a client", func(t *testing.T) {
		written := writeSample(t, s, old.bin, "fourth")
		written.check(t, s, s.content(t))
		compareAnswers(t, s, old.bin, bin)
		s.mustCtl(t, old.bin, "unseal", old.Layout().CustodianKey(custodians[0]), "--check")
	})
	t.Run("an old secret moves with its history", func(t *testing.T) {
		token := filepath.Join(t.TempDir(), "token") // No token of 0.2 has the verb import.
		s.mustCtl(t, bin, "token", "create", "--name", "mover", "--prefix", "/", "--out", token,
			"--verb", "read,list,history,create,update,delete,destroy,import")
		s.mustCtl(t, bin, "secret", "move", "first:PARTLY", "moved:PARTLY", "--yes", "--token-file", token)
		c := s.client(t, s.lay.Token(), s.endpoints...)
		got := readSecret(t, c, "moved", dsv.Name{Key: "PARTLY"}).Values
		if want := old.content.Secrets["first:PARTLY"].Values; !slices.Equal(got, want) {
			t.Errorf("its versions are %q, want %q", got, want)
		}
	})
	t.Run("extract from backups across the upgrade", across.extract)
	// The release's own backups are restored in any case, and this set is extracted. So one second cluster is enough.
	if old.release == release.LatestBelow(format.Newest) || long.Enabled() {
		t.Run("restore backups across the upgrade", func(t *testing.T) { across.restore(t) })
	}
	t.Run("the old dsvctl reads after a change, and keeps no backup that it cannot verify", func(t *testing.T) {
		s.mustCtl(t, bin, "protect", "payments", "--yes", "--dir", s.lay.Dir, "--with", s.lay.OperatorKey(1))
		old.settle(t)
		if s.level6 {
			s.endToEndCtl(t, old.bin, "", "secret", "get", protectedPrefix+":first") // A client reads CONFIGs of any level.
		}
		folder := t.TempDir()
		if old.release.Level == format.Newest {
			s.mustCtl(t, bin, "backup", "verify", old.backUp(t, 0, folder), "--cluster", s.lay.CustodianCluster())
			return
		}
		_, err := s.ctl(t, old.bin, "", "backup", "n1", "--out", folder, "--cluster", old.Layout().CustodianCluster())
		if err == nil || !strings.Contains(err.Error(), "too old") {
			t.Errorf("it says: %v", err)
		}
		if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
			t.Errorf("it leaves %v: %v", left, err)
		}
	})
}

// endChildren gives the old dsvctl accessors as the tree's nodes spell them.
func (old *oldCluster) endChildren(t *testing.T) {
	s := old.site
	parent := s.client(t, s.lay.Token(), s.endpoints...)
	for _, command := range []string{"token revoke", "access logout --accessor"} {
		child, err := parent.CreateChildToken(t.Context(), time.Hour)
		must(t, err)
		s.mustCtl(t, old.bin, append(strings.Fields(command), child.Accessor)...)
		eventually(t, func() error {
			if _, err := parent.LookupChild(t.Context(), dsv.TokenRef{Accessor: child.Accessor}); dsv.KindOf(err) != dsv.KindNotFound {
				return errors.Join(errors.New("the child outlasts "+command), err)
			}
			return nil
		})
	}
	s.useEndToEndChild(t, old.bin)
}

// continueBackups has the tree's dsvctl add a backup of node i to a copy of its old ones, and returns the new file.
func (old *oldCluster) continueBackups(t *testing.T, i int) string {
	t.Helper()
	folder := t.TempDir() // Other tests read the old one meanwhile.
	must(t, os.CopyFS(folder, os.DirFS(filepath.Dir(old.backups[i]))))
	return old.backUpWith(t, release.Tree.Bin(t), i, folder)
}

// upgradeLog activates the tree's level. Status must warn of the backup jobs before, since there is no way back.
// It must not warn if there is no level to raise.
func (old *oldCluster) upgradeLog(t *testing.T) {
	t.Helper()
	bin := release.Tree.Bin(t)
	s := old.site
	eventually(t, func() error {
		out, err := s.ctl(t, bin, "", "status")
		warns := strings.Contains(out, "Upgrade dsvctl everywhere, including the backup jobs")
		if err == nil && warns != (old.release.Level < format.Newest) {
			err = fmt.Errorf("at level %d of %d, status names the backup jobs: %v\n%s", old.release.Level, format.Newest, warns, out)
		}
		return err
	})
	s.mustCtl(t, bin, "log", "upgrade", "--yes", "--dir", s.lay.Dir, "--with", s.lay.OperatorKey(1))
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
	old.settle(t)
}
