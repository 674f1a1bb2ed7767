// Package deploy tests what lies in deploy/. Tests that need Prometheus, Helm or systemd run in `make test-deploy`.
package deploy

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv/tests/kit/programs"
)

var tools = flag.Bool("tools", false, "prometheus, promtool, helm, kubernetes-validate and systemd-analyze are in PATH")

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

// tests/deploy/kubernetes runs the chart. This checks the forms that it does not play, and what the chart refuses.
func TestChart(t *testing.T) {
	needTools(t)
	dir := t.TempDir()
	bin, err := programs.Dir()
	must(t, err)
	made := func(name, nodes string) string {
		run(t, exec.Command(filepath.Join(bin, "dsvctl"), "init", "--offline", "--dir", filepath.Join(dir, name), "--cluster", "prod", "--brokers", "kafka:9094",
			"--nodes", nodes, "--keepers", "k1=prod-k1.dsv.svc,k2=prod-k2.dsv.svc,k3=prod-k3.dsv.svc:9410"))
		return "--values=" + filepath.Join(dir, name, "cluster.yaml")
	}
	const some, image = "n1=prod-n1.dsv.svc,n2=prod-n2.dsv.svc.cluster.local,n3=prod-n3.dsv.svc:9400", "--set=image=example.com/dsv:1"
	three, four := made("three", some), made("four", some+",n4=prod-n4.dsv.svc")
	helm := func(args ...string) *exec.Cmd {
		return exec.Command("helm", slices.Concat([]string{"template", "prod", "../../deploy/helm/dsv", "--namespace=dsv"}, args)...)
	}
	for _, c := range []struct{ args, want []string }{
		{[]string{three, image}, []string{"minAvailable: 6", "{name: api, port: 9400}", `":9410"`, `node-restriction.kubernetes.io/dsv-prod: "k3"`, "- port: 9400"}},
		{[]string{three, image, "--set=auditExport.secret=prod-audit,auditExport.format=ocsf"},
			[]string{"minAvailable: 6", "--format, ocsf", `secretName: "prod-audit"`, `,https://prod-n3.dsv.svc:9400"`}},
		{[]string{three, image, "--set=stores.n1.driver=postgres,stores.n1.volume=false,stores.n1.secret=db,stores.n2.driver=etcd"},
			[]string{"DSV_STORE_DRIVER, value: postgres", "{name: data, emptyDir: {}}", `secretName: "db"`, "/etc/dsv-store"}},
		{[]string{three, image, "--set=backup.nodes.n2.out=s3://b/dsv,backup.nodes.n2.envSecret=b,backup.nodes.n2.serviceAccountName=role"},
			[]string{"minAvailable: 6", "name: prod-backup-n2", `--out, "s3://b/dsv"`, `serviceAccountName: "role"`}},
		{[]string{three, image, "--set=backup.nodes.n2.out=s3://b/dsv,backup.nodes.n2.envSecret=b,backup.nodes.n2.caSecret=private-ca"},
			[]string{"SSL_CERT_DIR, value: /etc/dsv-s3-ca", "mountPath: /etc/dsv-s3-ca", `secretName: "private-ca"`}},
		{[]string{three, image, "--set=keeper.metrics.from[0].podSelector.matchLabels.app=prometheus",
			"--set=node.env[0].name=A,node.env[0].value=b,node.serviceAccountAnnotations.role=arn"},
			[]string{`METRICS_LISTEN, value: ":8411"`, "prod-keeper-metrics", `{"name":"A","value":"b"}`, `annotations: {"role":"arn"}`}},
		{[]string{three, image, "--set=rotation.secret=passwords"},
			[]string{"minAvailable: 6", "name: prod-rotate", `secretName: "passwords"`, `,https://prod-n3.dsv.svc:9400"`}},
		{[]string{three, image, "--set=rotation.secret=passwords,rotation.gatewayTokenFile=audit,rotation.fingerprint=" + strings.Repeat("5e1f", 16)},
			[]string{`DSV_FINGERPRINT, value: "5e1f5e1f`, `DSV_GATEWAY_TOKEN_FILE, value: "/etc/dsv-rotate/audit"`}},
		{[]string{four, image, "--set=keepers.threshold=3"}, []string{"minAvailable: 7"}},
		{[]string{four, image, "--set=spiffe.volume.csi.driver=csi.spiffe.io,node.storageClass=fast,tolerations[0].key=vault,imagePullSecrets[0].name=x"},
			[]string{"minAvailable: 6", "unix:///run/spiffe/spire-agent.sock", `storageClassName: "fast"`, `{"key":"vault"}`}},
	} {
		out := run(t, helm(c.args...))
		for _, want := range c.want {
			if !strings.Contains(out, want) {
				t.Errorf("%q: it lacks %s", c.args, want)
			}
		}
		file := filepath.Join(dir, "all.yaml")
		must(t, os.WriteFile(file, []byte(out), 0o600))
		if said := run(t, exec.Command("kubernetes-validate", "--strict", "-k", "1.34", file)); strings.Count(said, " passed for ") != strings.Count(out, "\nkind: ") {
			t.Errorf("%q: not all objects have passed:\n%s", c.args, said)
		}
	}
	for want, args := range map[string][]string{
		"add -f DIR/cluster.yaml":                   {image},
		"stores.k1: cluster.yaml has no node":       {four, image, "--set=stores.k1.driver=etcd"},
		"missing property 'driver'":                 {four, image, "--set=stores.n1.volume=false"},
		"n9, which is no node":                      {four, image, "--set=backup.nodes.n9.out=s3://b,backup.nodes.n9.envSecret=b"},
		"rotation/fingerprint":                      {four, image, "--set=rotation.fingerprint=5e1f"},
		"image is missing":                          {four},
		"its Service will be prod-n1.other.svc":     {four, image, "--namespace=other"},
		"Kubernetes cannot call it 1prod-n1":        {four, image, "--set=cluster.name=1prod"},
		"additional properties 'replicas' not allo": {four, image, "--set=replicas=3"},
	} {
		if out, err := helm(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%q: %v, and no word of %q:\n%.300s", args, err, want, out)
		}
	}
}
