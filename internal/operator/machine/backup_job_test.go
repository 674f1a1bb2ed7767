package machine

import (
	"context"
	"errors"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/tests/kit/need"
)

func TestANewMachineAdoptsOnlyItsOwnNodesBackups(t *testing.T) {
	need.Root(t)
	user := Owner{UID: 4711, GID: 4711}
	for other, adopts := range map[string]bool{".backup-1": true, "prod-n10-A.dsvbackup": false, "notes.txt": false} {
		f := newFixture(t)
		f.write("/share/prod-n1-A.dsvbackup", "")
		f.write("/share/"+other, "")
		must(t, adoptPlace(f.Path("/share"), "prod-n1", user))
		for _, path := range []string{"/share", "/share/prod-n1-A.dsvbackup"} {
			if owner := OwnerOf(crypt.Must(os.Stat(f.Path(path)))); (owner == user) != adopts {
				t.Errorf("beside %s, %s belongs to %v", other, path, owner)
			}
		}
	}
}

func TestTheJobRunsOnlyWhileItsShareIsMounted(t *testing.T) {
	need.Program(t, "findmnt")
	for dir, want := range map[string]bool{"/proc": true, "/proc/sys": false, "/no-such-share/n1": false} {
		_, check, _ := strings.Cut(placeDropIn(dir, possibleShares(dir)), "ExecStartPre=+")
		if passes := exec.Command("sh", "-c", check).Run() == nil; passes != want {
			t.Errorf("the guard of %s passes: %v", dir, passes)
		}
	}
}

func TestALocalDiskAboveThePlaceIsNoShare(t *testing.T) {
	for _, c := range []struct{ dir, point, kind, fstab, want string }{
		{dir: "/mnt/site-a", point: "/mnt", kind: "ext4"},
		{dir: "/mnt", point: "/mnt", kind: "ext4"},
		{dir: "/mnt/site-a", point: "/mnt", kind: "nfs4", fstab: "/mnt/site-a"},
		{dir: "/mnt/site-a", point: "/mnt/site-a", kind: "ext4", want: "/mnt/site-a"},
		{dir: "/mnt/site-a/dsv", point: "/mnt/site-a", kind: "nfs4", want: "/mnt/site-a"},
	} {
		m := &Machine{Live: true, Run: func(_ context.Context, _ string, args ...string) (string, error) {
			inFstab := args[0] == "--fstab" && args[2] == c.fstab
			mounted := args[1] == c.point && (len(args) == 2 || slices.Contains(strings.Split(args[3], ","), c.kind))
			if inFstab || mounted {
				return "", nil
			}
			return "", errors.New("no such mount")
		}}
		mounts, missing := m.findShare(t.Context(), c.dir)
		if (missing == nil) != (c.want != "") || missing == nil && (len(mounts) != 1 || mounts[0][1] != c.want) {
			t.Errorf("%+v: the guard looks for %q: %v", c, mounts, missing)
		}
		for _, args := range mounts {
			if _, err := m.Run(t.Context(), "findmnt", args...); err == nil && missing != nil {
				t.Errorf("%+v: the guard passes by %q", c, args)
			}
		}
	}
}

func TestAJobKeepsItsPlaceIfTheNewOneHasNoShare(t *testing.T) {
	f := newFixture(t)
	f.Run = func(context.Context, string, ...string) (string, error) { return "", errors.New("no such mount") }
	f.write(jobSettingsFile, string((&bundle.BackupJob{Place: "/mnt/site-a"}).Settings("n1")))
	before := f.files()
	if err := f.writeBackupJob(t.Context(), &bundle.BackupJob{Place: "/mnt/typo"}); !errors.Is(err, ErrNoShare) || !maps.Equal(before, f.files()) {
		t.Errorf("got %v, and the files %v", err, f.files())
	}
}
