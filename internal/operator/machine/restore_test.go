package machine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

const receivedBackup = "/srv/dsv/restore.dsvbackup"

func backupSum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// newIdleFixture is a fixture on which no unit runs unless it is enabled. Its fstab has the mount points in unmounted.
func newIdleFixture(t *testing.T, unmounted ...string) *fixture {
	f := newFixture(t)
	systemctl := f.Run
	f.Run = func(ctx context.Context, tool string, args ...string) (string, error) {
		inFstab := args[0] == "--fstab" && slices.Contains(unmounted, args[len(args)-1])
		if tool == "findmnt" && !inFstab || args[0] == "is-active" {
			return "", errors.New("exit status 1")
		}
		return systemctl(ctx, tool, args...)
	}
	return f
}

func firstBundle(t *testing.T) *bundle.Bundle {
	r := newCluster(t)
	return decoded(r.BundleWithoutHold(r.Machines()[0]))
}

// inspect also checks that nothing is changed.
func (f *fixture) inspect(b *bundle.Bundle) Inspection {
	f.t.Helper()
	before := f.files()
	in, err := f.Inspect(f.t.Context(), b)
	must(f.t, err)
	if !maps.Equal(before, f.files()) {
		f.t.Error("the inspection has changed files")
	}
	return in
}

func TestInspectFindsWhatIsNotTheRestores(t *testing.T) {
	b, namesake := firstBundle(t), firstBundle(t)
	for want, spoil := range map[string]func(*fixture){
		"/etc/dsv has the files of another":       func(f *fixture) { must(t, f.Install(t.Context(), namesake, Options{NoStart: true})) },
		"/etc/kafka-dsv has the files of another": func(f *fixture) { f.write("/etc/kafka-dsv/server.properties", "old") },
		"disable --now dsvkeeper.service":         func(f *fixture) { f.started = []string{"dsvkeeper.service"} },
		"/srv/dsv is not empty":                   func(f *fixture) { f.write("/srv/dsv/store/MANIFEST", "old") },
		"/var/lib/dsv is not empty":               func(f *fixture) { f.write("/var/lib/dsv/root.check", "old") },
		`is not empty: it has ".hidden"`:          func(f *fixture) { f.write("/srv/dsv/.hidden", "old") },
		"/srv is in /etc/fstab":                   func(f *fixture) { f.Machine = newIdleFixture(t, "/srv").Machine },
		"directory /srv/dsv is not": func(f *fixture) {
			must(t, f.Install(t.Context(), b, Options{NoStart: true}))
			f.write("/srv/dsv/root.check", "of a disk that was mounted later")
		},
	} {
		f := newIdleFixture(t)
		spoil(f)
		if in := f.inspect(b); !strings.Contains(strings.Join(in.Obstacles, "\n"), want) {
			t.Errorf("want %q, got %+v", want, in)
		}
	}
}

func TestInspectRecognizesEachStepOfTheRestore(t *testing.T) {
	b, f := firstBundle(t), newIdleFixture(t)
	expect := func(want Inspection) {
		t.Helper()
		if got := f.inspect(b); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	must(t, os.MkdirAll(f.Path("/srv/dsv/lost+found"), 0o700))
	expect(Inspection{})

	must(t, f.Install(t.Context(), b, Options{NoStart: true}))
	f.write("/srv/dsv/"+pendingBackup+"123", "of a killed transfer")
	expect(Inspection{Installed: bundle.Roles})

	must(t, f.ReceiveBackup(strings.NewReader("backup"), backupSum("backup")))
	expect(Inspection{Installed: bundle.Roles, Backup: backupSum("backup")})
	if exists(f.Path("/srv/dsv", pendingBackup+"123")) {
		t.Error("the killed transfer still takes room")
	}

	must(t, f.Install(t.Context(), b, Options{}))
	f.write("/srv/dsv/root.check", "new")
	f.write("/etc/dsv/people.pub", "edited")
	expect(Inspection{Installed: bundle.Roles, Kept: []string{f.Path("/etc/dsv/people.pub")}, NodeStarted: true, NodeHasData: true})
}

func TestOnlyAWholeBackupEntersAnEmptyDirectory(t *testing.T) {
	f := newIdleFixture(t)
	must(t, f.Install(t.Context(), firstBundle(t), Options{NoStart: true}))
	refused := func(text string) {
		t.Helper()
		before := f.files()
		if err := f.ReceiveBackup(strings.NewReader(text), backupSum("backup")); err == nil || !maps.Equal(before, f.files()) {
			t.Errorf("%q was not refused without a trace: %v", text, err)
		}
	}
	refused("back")
	f.write(receivedBackup, "another")
	refused("backup")
}

// scriptAsSSH returns an SSH that runs a script in place of any command.
func scriptAsSSH(t *testing.T, script string) SSH {
	path := filepath.Join(t.TempDir(), "ssh")
	must(t, os.WriteFile(path, []byte(script), 0o600))
	return SSH("sh " + path)
}

func TestAMachineWithoutDSVIsSentToThePackage(t *testing.T) {
	for _, script := range []string{"echo 'sh: exec: dsvctl: not found' >&2; exit 127", "echo 'sudo: dsvctl: command not found' >&2; exit 1"} {
		_, err := scriptAsSSH(t, script).Dsvctl(t.Context(), "m1", nil, "install", "-")
		if err == nil || !strings.Contains(err.Error(), "--package") {
			t.Errorf("%s: %v", script, err)
		}
	}
}

func TestSendBackupNamesTheSideThatFailed(t *testing.T) {
	endless := func(w io.Writer) error {
		for {
			if _, err := w.Write(make([]byte, 1<<16)); err != nil {
				return fmt.Errorf("a.dsvbackup: %w", err)
			}
		}
	}
	err := scriptAsSSH(t, "echo the disk is full >&2; exit 1").SendBackup(t.Context(), "m1", "00", endless)
	if err == nil || err.Error() != "the disk is full" {
		t.Errorf("the machine has failed, and the error is %v", err)
	}
	unreadable := errors.New("S3 is gone")
	err = scriptAsSSH(t, "cat; echo it broke off >&2; exit 1").SendBackup(t.Context(), "m1", "00", func(io.Writer) error { return unreadable })
	if !errors.Is(err, unreadable) {
		t.Errorf("the source has failed, and the error is %v", err)
	}
}

func TestInspectionMayFollowALoginMessage(t *testing.T) {
	in, err := scriptAsSSH(t, `echo Welcome; echo '{"backup": "00"}'`).Inspect(t.Context(), "m1", nil)
	if err != nil || in.Backup != "00" {
		t.Errorf("got %+v, %v", in, err)
	}
	if _, err := scriptAsSSH(t, "echo Welcome").Inspect(t.Context(), "m1", nil); err == nil {
		t.Error("a machine that says nothing counts as empty")
	}
}
