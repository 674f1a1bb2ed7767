package machine

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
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
	passes := func(dir string) bool {
		text := placeDropIn(dir, new(Machine).mountPointsOf(t.Context(), dir))
		_, check, _ := strings.Cut(text, "ExecStartPre=+")
		return exec.Command("sh", "-c", check).Run() == nil
	}
	if !passes("/proc/sys") {
		t.Error("the job refuses a folder below a mount point")
	}
	if passes("/no-such-share/n1") {
		t.Error("the job writes to the system disk")
	}
}
