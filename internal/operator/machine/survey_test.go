package machine

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/need"
)

// survey runs the real script on the fixture's folders. A stand-in for systemctl says that each process has run
// since a given time.
func (f *fixture) survey(started time.Time) State {
	f.t.Helper()
	need.Program(f.t, "dpkg") // The script needs the tools of Debian.
	script := remoteFunctions + fmt.Sprintf(`
systemctl() {
	case $* in
	*Timestamp*) echo %q ;;
	*ExecStart*) echo '{ path=%s ; argv[]=dsvnode serve }' ;;
	*) printf 'ActiveState=active\nUnitFileState=enabled\nInvocationID=1\n' ;;
	esac
}
echo "Welcome to this machine"
echo clock 1.5
`, started.UTC().Format("Mon 2006-01-02 15:04:05.000000 UTC"), f.Path("/usr/local/bin/dsvnode"))
	for _, role := range processRoles {
		script += callLine("describe_service", string(role), f.Path(Services[role].Folder), "no-such.service")
	}
	output, err := exec.Command("sh", "-c", script).CombinedOutput()
	if err != nil {
		f.t.Fatalf("%v: %s", err, output)
	}
	if bytes.Contains(output, []byte("PRIVATE")) || bytes.Count(output, []byte("\ntext ")) > 8 {
		f.t.Errorf("the survey has more than the public files:\n%s", output)
	}
	return crypt.Must(parseState(string(output)))
}

// nextMoment returns a time that lies between the files' times so far and all later ones, which the kernel rounds.
func nextMoment() time.Time {
	const tick = 20 * time.Millisecond
	time.Sleep(tick)
	defer time.Sleep(tick)
	return time.Now()
}

func TestSurveyTellsWhatHasChangedSinceTheStart(t *testing.T) {
	dir, f := newCluster(t), newFixture(t)
	install := func(replace ...string) {
		must(t, f.Install(t.Context(), decoded(dir.Bundle(dir.Machines()[0])), Options{Replace: replace}))
	}
	expect := func(started time.Time, want string) {
		t.Helper()
		state := f.survey(started)
		if got := fmt.Sprint(state.Processes[bundle.Node].Changed, state.Processes[bundle.Broker].Changed); got != want {
			t.Errorf("changed are %s, want %s", got, want)
		}
	}
	install()
	started := nextMoment()
	install()
	expect(started, "[] []")

	must(t, dir.AddCA())
	install(ReplaceCertificates)
	expect(started, "[] [ca.crt]")

	appendLine(t, dir.Layout().NodeConfig("n1"))
	install(bundle.ConfigFile)
	f.write("/usr/local/bin/dsvnode", "newer")
	expect(started, "[program dsv.yaml] [program ca.crt]")
	expect(nextMoment(), "[] []")
}

func TestCompareReplacesUnaskedOnlyWhatLosesNothing(t *testing.T) {
	dir, f := newCluster(t), newFixture(t)
	stale := decoded(dir.Bundle(dir.Machines()[0]))
	must(t, f.Install(t.Context(), stale, Options{}))
	expect := func(want string, replace ...string) {
		t.Helper()
		all, err := f.survey(time.Now()).Compare(decoded(dir.Bundle(dir.Machines()[0])), replace)
		must(t, err)
		node := all[slices.IndexFunc(all, func(d Difference) bool { return d.Role == bundle.Node })]
		if got := fmt.Sprint(node.Replaced, node.Undecided, node.Kept); got != want {
			t.Errorf("replaced, undecided and kept are %s, want %s", got, want)
		}
	}
	expect("[] [] []")
	appendLine(t, dir.Layout().NodeConfig("n1"))
	appendLine(t, filepath.Join(dir.Layout().Node("n1"), "log.key"))
	must(t, dir.Renew(0))
	expect("[dsv.yaml certificates] [log.key] []")

	appendLine(t, f.Path("/etc/dsv/dsv.yaml"))
	appendLine(t, f.Path("/etc/dsv/dsv.yaml"))
	expect("[certificates] [dsv.yaml log.key] []")
	expect("[log.key certificates] [] [dsv.yaml]", "log.key")

	// Settings that were kept once still count as edited.
	must(t, f.Install(t.Context(), decoded(dir.Bundle(dir.Machines()[0])), Options{Replace: []string{ReplaceNone}}))
	expect("[certificates] [dsv.yaml log.key] []")

	namesake := newCluster(t)
	_, err := f.survey(time.Now()).Compare(decoded(namesake.Bundle(namesake.Machines()[0])), []string{ReplaceAll})
	if !strings.Contains(fmt.Sprint(err), "the bundle is of another cluster") {
		t.Errorf("the directory of another cluster gave %v", err)
	}
}

func TestAStaleCopyOfTheDirectoryUndoesNothingUnasked(t *testing.T) {
	dir, f := newCluster(t), newFixture(t)
	bundleOf := func(d *setup.Directory) *bundle.Bundle { return decoded(d.Bundle(d.Machines()[0])) }
	must(t, f.Install(t.Context(), bundleOf(dir), Options{}))
	stale := *dir
	stale.Dir = t.TempDir()
	stale.Topology.Nodes = slices.Clone(dir.Topology.Nodes)
	must(t, os.CopyFS(stale.Dir, os.DirFS(dir.Dir)))

	f.write("/etc/passwd", f.files()["/etc/passwd"]+fmt.Sprintf("dsv-backup:x:%d:%d:::\n", os.Getuid(), os.Getgid()))
	dir.Topology.Nodes[0].Backups = "s3://site-a"
	must(t, f.Install(t.Context(), bundleOf(dir), Options{}))
	f.refuses(bundleOf(&stale), "--replace backups to remove the backup job")
	must(t, f.Install(t.Context(), bundleOf(&stale), Options{Replace: []string{ReplaceNone}}))
	f.has(jobSettingsFile, "OUT=s3://site-a")

	appendLine(t, dir.Layout().NodeConfig("n1"))
	dir.Topology.KeepBackups = 48 * time.Hour
	must(t, f.Install(t.Context(), bundleOf(dir), Options{Replace: []string{bundle.ConfigFile}}))
	f.has(jobSettingsFile, "KEEP=48h")
	all, err := f.survey(time.Now()).Compare(bundleOf(&stale), nil)
	if err != nil || !slices.Equal(all[2].Undecided, []string{bundle.ConfigFile}) {
		t.Errorf("the stale copy gave %+v, %v", all, err)
	}
}

func TestOnlyOneOwnerClaimsAMachine(t *testing.T) {
	need.Program(t, "flock")
	script := remoteFunctions + "claim=" + filepath.Join(t.TempDir(), "claim") + `
for call in 'claim a 60' 'claim a 60' 'claim b 60' 'release b' 'claim b 60' 'claim b 0' 'claim a 60' 'release b' 'claim a 60'; do
	printf '%s,' "$($call)"
done`
	if output, err := exec.Command("sh", "-c", script).CombinedOutput(); string(output) != ",,claimed,,claimed,,claimed,,," {
		t.Errorf("%q, %v", output, err)
	}
}

func appendLine(t *testing.T, path string) {
	must(t, os.WriteFile(path, append(crypt.Must(os.ReadFile(path)), "# edited\n"...), 0o600))
}

func TestACallPassesItsArgumentsAndInputAsText(t *testing.T) {
	need.Program(t, "dpkg")
	tools := t.TempDir()
	for name, script := range map[string]string{"login": `exec sh -c "$2"`, "id": "echo 0"} {
		must(t, os.WriteFile(filepath.Join(tools, name), []byte("#!/bin/sh\n"+script), 0o700))
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	const odd = `it's $HOME; "é"`
	got, err := SSH("login").callBriefly(t.Context(), "m1", callLine("printf", "%s|", odd)+callLine("cat"), []byte("in\x00put"))
	if err != nil || string(got) != odd+"|in\x00put" {
		t.Errorf("%q, %v", got, err)
	}
}
