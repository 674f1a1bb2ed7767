package compat

import (
	goflag "flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/compat/release"
)

var record = goflag.Bool("record", false, "have each release write its folder in testdata, if that is missing")

// TestStoredFiles opens the configuration files that each release has written, and finds every setting in the result.
// The files have no date and no secret, so they are kept in testdata, and this test builds no release.
// For a new release, run go test ./tests/compat -run TestStoredFiles -record.
func TestStoredFiles(t *testing.T) {
	for _, r := range release.Supported {
		t.Run(r.Name, func(t *testing.T) {
			dir := filepath.Join("testdata", r.Name)
			if _, err := os.Stat(dir); *record && os.IsNotExist(err) {
				recordFiles(t, r, dir)
			}

			file := filepath.Join(dir, "cluster.yaml")
			topology, err := setup.LoadTopology(file)
			must(t, err)
			report(t, lostSettings(t, readFile(t, file), topology))

			text := readFile(t, filepath.Join(dir, "dsv.yaml"))
			node, err := config.Parse(text, "", nil)
			must(t, err)
			report(t, lostSettings(t, text, node))

			if r.HasLevel6() {
				text := readFile(t, filepath.Join(dir, "contexts.yaml"))
				home := t.TempDir()
				must(t, os.Mkdir(filepath.Join(home, "dsv"), 0o700))
				must(t, os.WriteFile(filepath.Join(home, "dsv", "contexts.yaml"), text, 0o600))
				env := map[string]string{"XDG_CONFIG_HOME": home}
				saved, err := contexts.For(func(name string) string { return env[name] }).Load()
				must(t, err)
				report(t, lostSettings(t, text, saved))
			}
		})
	}
}

func TestSettingComparisonCanFail(t *testing.T) {
	breaks := lostSettings(t, []byte("{a: [{b: 1}], c: false, d: text}"), object{"a": []object{{"b": 2}}, "c": true})
	expectBreak(t, breaks, ".a[0].b: 1 has become 2")
	expectBreak(t, breaks, ".c: false has become true")
	expectBreak(t, breaks, ".d: text has become <nil>")
}

// lostSettings returns the settings of a YAML text that differ in what was loaded from it. A zero may be left out.
func lostSettings(t *testing.T, text []byte, loaded any) []string {
	t.Helper()
	again, err := yaml.Marshal(loaded)
	must(t, err)
	now := settings(t, again)
	var lost []string
	for key, was := range settings(t, text) {
		is, found := now[key]
		if is != was && (found || !reflect.ValueOf(was).IsZero()) {
			lost = append(lost, fmt.Sprintf("%s: %v has become %v", key, was, is))
		}
	}
	return lost
}

// settings returns the scalars of a YAML text by their paths.
func settings(t *testing.T, text []byte) map[string]any {
	t.Helper()
	var root any
	must(t, yaml.Unmarshal(text, &root))
	found := map[string]any{}
	var add func(path string, value any)
	add = func(path string, value any) {
		switch value := value.(type) {
		case nil:
		case map[string]any:
			for key, field := range value {
				add(path+"."+key, field)
			}
		case []any:
			for i, element := range value {
				add(fmt.Sprintf("%s[%d]", path, i), element)
			}
		default:
			found[path] = value
		}
	}
	add("", root)
	if len(found) == 0 {
		t.Fatalf("there are no settings in %q", text)
	}
	return found
}

// recordedTopology avoids the defaults, so that a setting which is no longer read shows as a change.
const recordedTopology = `cluster: {name: stored}
quorum: {n: 4, k: 2, w: 3}
log: {brokers: ["127.0.0.21:9093", "127.0.0.22:9093"], partitions: 3, tls: true}
nodes:
  - {id: n1, host: 127.0.0.11, names: [vault.invalid], ports: {api: 9400, peer: 9401, gossip: 9402}, data_dir: /srv/dsv}
  - {id: n2, host: 127.0.0.12}
  - {id: n3, host: 127.0.0.13}
  - {id: n4, host: 127.0.0.14}
keepers:
  threshold: 3
  targets:
    - {id: k1, address: "127.0.0.11:9410"}
    - {id: k2, address: "127.0.0.12:9410"}
    - {id: k3, address: "127.0.0.13:9410"}
    - {id: k4, address: "127.0.0.14:9410"}
`

// recordFiles has a release's dsvctl write a topology, a node's file and contexts, and copies them to dir.
func recordFiles(t *testing.T, r *release.Release, dir string) {
	t.Helper()
	work := t.TempDir()
	ctl := func(line string) {
		t.Helper()
		cmd := exec.Command(filepath.Join(r.Bin(t), "dsvctl"), strings.Fields(line)...)
		cmd.Dir = work
		cmd.Env = []string{"XDG_CONFIG_HOME=" + work}
		_, err := run(cmd, "")
		must(t, err)
	}
	topology := recordedTopology
	files := []string{"cluster/cluster.yaml", "cluster/nodes/n1/dsv.yaml"}
	if r.HasLevel6() {
		topology += "protected: [payments]\nzones: {a: [n1, k1], b: [n2, k2], c: [n3, k3], d: [n4, k4]}\n"
		files = append(files, "dsv/contexts.yaml")
		ctl("context add prod --addr https://127.0.0.11:9400,https://127.0.0.12:8400 --namespace shop")
	}
	if r.HasLevel8() {
		topology = regexp.MustCompile(`\{id: (n\d),`).ReplaceAllString(topology, `{id: $1, backups: "s3://backups-$1/dsv",`)
		topology += "keep_backups: 720h\n"
	}
	must(t, os.WriteFile(filepath.Join(work, "topology.yaml"), []byte(topology), 0o600))
	ctl("init --offline --dir cluster --file topology.yaml")
	if r.HasLevel6() {
		must(t, os.WriteFile(filepath.Join(work, "token"), auth.NewToken().Text().Reveal(), 0o600))
		must(t, os.WriteFile(filepath.Join(work, "admin.token"), auth.NewToken().AdminText().Reveal(), 0o600))
		ctl("context add admin --addr https://127.0.0.11:9400 --ca cluster/ca/ca.crt --token-file token --admin-token-file admin.token")
	}

	must(t, os.MkdirAll(dir, 0o755))
	for _, file := range files {
		text := strings.ReplaceAll(string(readFile(t, filepath.Join(work, file))), work, "/home/user")
		must(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), []byte(text), 0o644))
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return text
}
