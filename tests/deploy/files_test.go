// Package deploy tests what lies in deploy/. Tests that need Prometheus, Helm or systemd run in `make test-deploy`.
package deploy

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

var tools = flag.Bool("tools", false, "prometheus, promtool, prometheus-alertmanager, amtool, helm, kubernetes-validate and systemd-analyze are in PATH")

func needTools(t *testing.T) {
	if !*tools {
		t.Skip("make test-deploy runs this")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// read returns a file of the repository.
func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", name))
	must(t, err)
	return b
}

// run returns what a command prints, and fails unless it succeeds.
func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

type rule struct {
	Alert, Expr string
	Annotations map[string]string
}

func rules(t *testing.T) []rule {
	var file struct{ Groups []struct{ Rules []rule } }
	must(t, yaml.Unmarshal(read(t, "deploy/prometheus/alerts.yml"), &file))
	return file.Groups[0].Rules
}

// queries returns those of the dashboard, as Grafana would send them.
func queries(t *testing.T) (list []string) {
	var board struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal(read(t, "deploy/grafana/dsv.json"), &board))
	for _, p := range board.Panels {
		for _, q := range p.Targets {
			list = append(list, strings.NewReplacer("$cluster", "prod", "$__rate_interval", "1m").Replace(q.Expr))
		}
	}
	return list
}

func TestEachAlertHasItsEntryAndItsTest(t *testing.T) {
	page, tests := read(t, "docs/reference/alerts.md"), read(t, "deploy/prometheus/alerts_test.yml")
	for _, r := range rules(t) {
		if !bytes.Contains(page, []byte("\n### "+r.Alert+"\n")) || !strings.HasSuffix(r.Annotations["runbook_url"], "/docs/reference/alerts.md#"+strings.ToLower(r.Alert)) {
			t.Errorf("%s has no entry in docs/reference/alerts.md, or no link to it", r.Alert)
		}
		if !bytes.Contains(tests, []byte(`"`+r.Alert+`"`)) {
			t.Errorf("%s fires in no case of alerts_test.yml", r.Alert)
		}
	}
	if entries := bytes.Count(page, []byte("\n### ")); entries != len(rules(t)) {
		t.Errorf("docs/reference/alerts.md has %d entries for %d alerts", entries, len(rules(t)))
	}
}

func TestRules(t *testing.T) {
	needTools(t)
	run(t, exec.Command("promtool", "check", "rules", "../../deploy/prometheus/alerts.yml"))
	run(t, exec.Command("promtool", "test", "rules", "../../deploy/prometheus/alerts_test.yml"))
}

// systemd rates the exposure of a unit from 0 to 100.
func TestUnitsAreHardened(t *testing.T) {
	needTools(t)
	for _, unit := range []string{"dsvnode", "dsvkeeper", "dsv-audit-export", "dsv-backup@", "dsv-backup-job@", "dsv-rotate", "dsv-unseal@"} {
		out := run(t, exec.Command("systemd-analyze", "security", "--offline=true", "--threshold=20", "../../deploy/systemd/"+unit+".service"))
		if strings.Contains(out, "ignoring") {
			t.Errorf("systemd does not understand a line:\n%s", out)
		}
	}
}
