package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCluster makes a directory whose first machine has a node, a keeper and a broker.
func newCluster(t *testing.T) *setup.Directory {
	o := setup.Options{Dir: t.TempDir(), Offline: true}
	o.Topology.Cluster.Name = "prod"
	o.Topology.Log.TLS = true
	o.Topology.Log.Brokers = []string{"m2:9094", "m1:9094", "m3:9094"}
	o.Topology.Nodes = crypt.Must(setup.ParseNodes("n1=m1,n2=m2,n3=m3"))
	o.Topology.Nodes[0].DataDir = "/srv/dsv"
	o.Topology.Keepers.Keepers = crypt.Must(setup.ParseKeepers("k1=m1:9410,k2=m2,k3=m3"))
	must(t, setup.Run(t.Context(), o, io.Discard))
	return crypt.Must(setup.View(o.Dir))
}

func decoded(archive []byte, err error) *bundle.Bundle {
	return crypt.Must(bundle.Decode(bytes.NewReader(crypt.Must(archive, err))))
}

// fixture is a machine in a temporary folder. All its users are that of the test, and systemctl only records.
type fixture struct {
	*Machine
	t       *testing.T
	started []string
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t}
	f.Machine = &Machine{Root: t.TempDir(), Live: true, Printf: t.Logf, Run: func(_ context.Context, _ string, args ...string) (string, error) {
		unit := args[len(args)-1]
		if slices.Contains(args, "--now") {
			f.started = append(f.started, unit)
		}
		if slices.Contains(args, "is-enabled") && !slices.Contains(f.started, unit) {
			return "disabled", errors.New("exit status 1")
		}
		return "", nil
	}}
	f.write("/usr/local/bin/dsvnode", "")
	f.write("/etc/passwd", fmt.Sprintf("dsv:%[1]s\ndsv-keeper:%[1]s\nkafka:%[1]s\n", fmt.Sprintf("x:%d:%d:::", os.Getuid(), os.Getgid())))
	return f
}

func (f *fixture) write(path, text string) {
	must(f.t, os.MkdirAll(filepath.Dir(f.Path(path)), 0o755))
	must(f.t, os.WriteFile(f.Path(path), []byte(text), 0o600))
}

func (f *fixture) files() map[string]string {
	all := map[string]string{}
	must(f.t, filepath.WalkDir(f.Root, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path)
		all[strings.TrimPrefix(path, f.Root)] = string(text)
		return err
	}))
	return all
}

func (f *fixture) has(path, want string) {
	f.t.Helper()
	if text := f.files()[path]; !strings.Contains(text, want) {
		f.t.Errorf("%s lacks %q:\n%s", path, want, text)
	}
}

func (f *fixture) refuses(b *bundle.Bundle, want string, replace ...string) {
	f.t.Helper()
	before := f.files()
	if err := f.Install(f.t.Context(), b, Options{Replace: replace}); err == nil || !strings.Contains(err.Error(), want) {
		f.t.Errorf("got %v, want %q", err, want)
	}
	if !maps.Equal(before, f.files()) {
		f.t.Errorf("the refusal %q has changed files", want)
	}
}

func TestInstallStartsEachProcessOnceAndInOrder(t *testing.T) {
	r, f := newCluster(t), newFixture(t)
	b := decoded(r.Bundle(r.Machines()[0]))
	install := func(o Options, want ...string) {
		t.Helper()
		must(t, f.Install(t.Context(), b, o))
		if !slices.Equal(f.started, want) {
			t.Errorf("started %q, want %q", f.started, want)
		}
	}
	install(Options{NoStart: true})
	install(Options{}, "dsvkeeper.service") // The cluster has no log yet.
	b.Hold = ""
	install(Options{}, "dsvkeeper.service", "dsvnode.service")

	f.has("/etc/systemd/system/dsvnode.service", "ExecStart=/usr/local/bin/dsvnode serve")
	f.has("/etc/systemd/system/dsvkeeper.service", "ExecStart=/usr/local/bin/dsvnode keeper\n")
	f.has("/etc/systemd/system/dsvnode.service.d/10-bundle.conf", "ReadWritePaths=/srv/dsv\n")
	f.has("/etc/kafka-dsv/server.properties", "node.id=2\ncontroller.quorum.voters=1@m2:9093,2@m1:9093,3@m3:9093\n")
	f.write("/etc/systemd/system/dsvnode.service.d/override.conf", "[Service]\nEnvironment=\"A=b c\" DSV_API_LISTEN=':9400'\n")
	cfg, err := f.NodeConfig()
	if err != nil || cfg.Node.DataDir != f.Path("/srv/dsv") || cfg.API.Listen != ":9400" || f.KeeperListen() != ":9410" {
		t.Errorf("%v, %+v, keeper on %s", err, cfg, f.KeeperListen())
	}
}

func TestInstallLosesNothing(t *testing.T) {
	r, f := newCluster(t), newFixture(t)
	m1 := r.Machines()[0]
	b := decoded(r.Bundle(m1))
	f.refuses(decoded(r.Renewal(m1)), "no keeper is installed")
	f.write("/var/lib/dsv/root.check", "")
	f.refuses(b, "has its data in /var/lib/dsv")
	must(t, os.Remove(f.Path("/var/lib/dsv/root.check")))
	must(t, f.Install(t.Context(), b, Options{}))

	f.refuses(decoded(r.Bundle(r.Machines()[1])), "belongs to keeper k1", ReplaceAll)
	namesake := newCluster(t)
	f.refuses(decoded(namesake.Renewal(namesake.Machines()[0])), "of another cluster")
	for _, replace := range [][]string{nil, {ReplaceNone}, {ReplaceCertificates}, {ReplaceAll}} {
		f.refuses(decoded(namesake.Bundle(namesake.Machines()[0])), "of another cluster", replace...)
	}

	f.write("/etc/dsv/dsv.yaml", f.files()["/etc/dsv/dsv.yaml"]+"# mine\n")
	must(t, r.Renew(0))
	b = decoded(r.Bundle(m1))
	f.refuses(b, "--replace certificates,dsv.yaml")
	f.refuses(b, "no file dsv.yml", "dsv.yml")
	must(t, f.Install(t.Context(), b, Options{Replace: []string{ReplaceCertificates}}))
	f.has("/etc/dsv/dsv.yaml", "# mine")
	f.has("/etc/dsv/tls.crt", string(b.Folders[bundle.Node][bundle.CertFile]))
	must(t, f.Install(t.Context(), b, Options{Replace: []string{"dsv.yaml"}}))
	f.has("/etc/dsv/dsv.yaml.old", "# mine")
	must(t, f.Install(t.Context(), b, Options{}))

	must(t, os.Remove(f.Path("/etc/dsv/log.key")))
	must(t, os.Symlink(f.Path("/etc/dsv-keeper/tls.key"), f.Path("/etc/dsv/log.key")))
	f.refuses(b, "is a link", ReplaceAll)
}

func TestSSHUsesSudoUnlessItIsRoot(t *testing.T) {
	tools := t.TempDir()
	for name, script := range map[string]string{
		"login":  `echo "$1"; exec sh -c "$2"`,
		"id":     `echo "$TEST_UID"`,
		"sudo":   `echo sudo "$@"`,
		"dsvctl": `echo "$@"; cat`,
	} {
		must(t, os.WriteFile(filepath.Join(tools, name), []byte("#!/bin/sh\n"+script), 0o700))
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	for uid, want := range map[string]string{"0": "a $b\ninstall -\ninput", "1000": "a $b\nsudo -n dsvctl install -\n"} {
		t.Setenv("TEST_UID", uid)
		if out, err := SSH("login").Dsvctl(t.Context(), "a $b", []byte("input"), "install", "-"); err != nil || string(out) != want {
			t.Errorf("user %s: %q, %v", uid, out, err)
		}
	}
	if _, err := SSH("login").Dsvctl(t.Context(), "a", nil, "x;true"); err == nil {
		t.Error("shell syntax was passed on")
	}
}

func TestInstallKeepsTheBrokerSettingsOfAnEarlierRelease(t *testing.T) {
	r, f := newCluster(t), newFixture(t)
	b := decoded(r.Bundle(r.Machines()[0]))
	file := filepath.Join(bundle.BrokerFolder, bundle.PropertiesFile)
	must(t, f.Install(t.Context(), b, Options{}))
	earlier := strings.Replace(f.files()[file], bundle.FailoverSettings, "", 1)
	f.write(file, earlier)
	must(t, f.Install(t.Context(), b, Options{}))
	f.has(file, earlier)
	must(t, f.Install(t.Context(), b, Options{Replace: []string{bundle.PropertiesFile}}))
	f.has(file, bundle.FailoverSettings)
}

func TestKeeperUnitRunsDsvkeeper(t *testing.T) {
	f := newFixture(t)
	f.write("/usr/local/bin/dsvkeeper", "")
	if err := f.writeUnit(bundle.Keeper, bundle.Manifest{KeeperPort: 8410}); err != nil {
		t.Fatal(err)
	}
	f.has("/etc/systemd/system/dsvkeeper.service", "ExecStart=/usr/local/bin/dsvkeeper\n")
	if program := f.MissingProgram(bundle.Keeper); program != "" {
		t.Errorf("%s counts as missing", program)
	}
	f.write("/etc/systemd/system/dsvkeeper.service.d/override.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/dsvkeeper --log-level debug\n")
	if program := f.MissingProgram(bundle.Keeper); program != "/usr/bin/dsvkeeper" {
		t.Errorf("%q counts as missing", program)
	}
}
