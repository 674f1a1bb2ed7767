package deploy

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/tests/kit/programs"
)

const (
	sourceChart = "../../deploy/helm/dsv"
	image       = "--set=image=example.com/dsv:1"
	fiveNodes   = "n1=prod-n1.dsv.svc,n2=prod-n2.dsv.svc,n3=prod-n3.dsv.svc,n4=prod-n4.dsv.svc,n5=prod-n5.dsv.svc"
)

func dsvctl(t *testing.T, args ...string) *exec.Cmd {
	bin, err := programs.Dir()
	must(t, err)
	return exec.Command(filepath.Join(bin, "dsvctl"), args...)
}

// clusterValues makes a cluster with three keepers, and returns the flag that gives Helm its cluster.yaml.
func clusterValues(t *testing.T, nodes string, flags ...string) string {
	dir := filepath.Join(t.TempDir(), "prod")
	args := []string{"init", "--offline", "--dir", dir, "--cluster", "prod", "--brokers", "kafka:9094",
		"--nodes", nodes, "--keepers", "k1=prod-k1.dsv.svc,k2=prod-k2.dsv.svc,k3=prod-k3.dsv.svc:9410"}
	run(t, dsvctl(t, append(args, flags...)...))
	return "--values=" + filepath.Join(dir, "cluster.yaml")
}

func helmTemplate(chart string, args ...string) *exec.Cmd {
	return exec.Command("helm", slices.Concat([]string{"template", "prod", chart, "--namespace=dsv"}, args)...)
}

// backupValues returns the flag that gives the nodes from n1 on these buckets.
func backupValues(buckets ...string) string {
	var values []string
	for i, bucket := range buckets {
		values = append(values, fmt.Sprintf("backup.nodes.n%d.out=s3://%s/dsv,backup.nodes.n%[1]d.envSecret=%[2]s", i+1, bucket))
	}
	return "--set=" + strings.Join(values, ",")
}

// decodeAll returns the documents of a YAML text.
func decodeAll[T any](t *testing.T, text string) []T {
	t.Helper()
	var all []T
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document T
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		must(t, err)
		all = append(all, document)
	}
}

// tests/deploy/kubernetes runs the chart. This checks the forms that it does not play, and what the chart refuses.
func TestChart(t *testing.T) {
	needTools(t)
	const some = "n1=prod-n1.dsv.svc,n2=prod-n2.dsv.svc.cluster.local,n3=prod-n3.dsv.svc:9400"
	three, four := clusterValues(t, some), clusterValues(t, some+",n4=prod-n4.dsv.svc")
	zoned := clusterValues(t, fiveNodes, "--zone=a=n1,n2,k1", "--zone=b=n3,n4,k2", "--zone=c=n5,k3", "--quorum=5,2,4")
	helm := func(args ...string) *exec.Cmd { return helmTemplate(sourceChart, args...) }
	for _, c := range []struct{ args, want []string }{
		{[]string{three, image}, []string{"minAvailable: 6", "{name: api, port: 9400}", `":9410"`, `node-restriction.kubernetes.io/dsv-prod: "k3"`, "- port: 9400"}},
		{[]string{three, "--set=image=mirror.example.com/dsv:" + version.Release}, []string{"command: [dsvkeeper]"}},
		{[]string{three, "--set=image=mirror.example.com/dsv:0.6.0"}, []string{"command: [dsvnode, keeper]"}},
		{[]string{three, image, "--set=auditExport.secret=prod-audit,auditExport.format=ocsf"},
			[]string{"minAvailable: 6", "--format, ocsf", `secretName: "prod-audit"`, `,https://prod-n3.dsv.svc:9400"`}},
		{[]string{three, image, "--set=stores.n1.driver=postgres,stores.n1.volume=false,stores.n1.secret=db,stores.n2.driver=etcd"},
			[]string{"DSV_STORE_DRIVER, value: postgres", "{name: data, emptyDir: {}}", `secretName: "db"`, "/etc/dsv-store"}},
		{[]string{three, image, backupValues("a", "b", "c"), "--set=backup.nodes.n2.serviceAccountName=role"},
			[]string{"minAvailable: 6", "name: prod-backup-n2", `--job, due, --out, "s3://b/dsv"`, `serviceAccountName: "role"`}},
		{[]string{three, image, backupValues("a", "b", "c"), "--set=backup.nodes.n2.caSecret=private-ca,backup.schedule=@hourly"},
			[]string{"--job, now", "SSL_CERT_DIR, value: /etc/dsv-s3-ca", "mountPath: /etc/dsv-s3-ca", `secretName: "private-ca"`}},
		{[]string{three, image, "--set=keeper.metrics.from[0].podSelector.matchLabels.app=prometheus",
			"--set=node.env[0].name=A,node.env[0].value=b,node.serviceAccountAnnotations.role=arn"},
			[]string{`METRICS_LISTEN, value: ":8411"`, "prod-keeper-metrics", `{"name":"A","value":"b"}`, `"role":"arn"}`}},
		{[]string{three, image, "--set=rotation.secret=passwords"},
			[]string{"minAvailable: 6", "name: prod-rotate", `secretName: "passwords"`, `,https://prod-n3.dsv.svc:9400"`}},
		{[]string{three, image, "--set=rotation.secret=passwords,rotation.gatewayTokenFile=audit,rotation.fingerprint=" + strings.Repeat("5e1f", 16)},
			[]string{`DSV_FINGERPRINT, value: "5e1f5e1f`, `DSV_GATEWAY_TOKEN_FILE, value: "/etc/dsv-rotate/audit"`}},
		{[]string{zoned, image, "--set=keeper.beside.k1=n2,keeper.beside.k2=n3,keeper.beside.k3=n5"}, []string{"name: prod-keepers"}},
		{[]string{four, image, "--set=names={vault.example.com},protected={shop}"}, []string{"minAvailable: 6"}},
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
		file := filepath.Join(t.TempDir(), "all.yaml")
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
		"one lost bucket is too many":               {four, image, backupValues("a", "b")},
		"2 nodes into the bucket a":                 {four, image, backupValues("a", "a", "b", "c")},
		"rotation/fingerprint":                      {four, image, "--set=rotation.fingerprint=5e1f"},
		"needs rotation.gatewayTokenFile":           {four, image, "--set=rotation.secret=r,rotation.fingerprint=" + strings.Repeat("5e1f", 16)},
		"cluster.yaml has no keeper":                {four, image, "--set=keeper.beside.n1=n2"},
		"cluster.yaml has no node k2":               {four, image, "--set=keeper.beside.k1=k2"},
		"both k1 and k3 beside n1":                  {four, image, "--set=keeper.beside.k1=n1,keeper.beside.k3=n1"},
		`in the zone "b", but n2 in "a"`:            {zoned, image, "--set=keeper.beside.k2=n2"},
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

// Without keeper.beside, each pod must ask for the label that releases up to 0.5 had their users set.
func TestChartPlacesKeepers(t *testing.T) {
	needTools(t)
	type object struct {
		Kind     string
		Metadata struct{ Name string }
		Spec     struct {
			MinAvailable int `yaml:"minAvailable"`
			Template     struct {
				Spec struct {
					NodeSelector map[string]string `yaml:"nodeSelector"`
				}
			}
		}
	}
	five := clusterValues(t, fiveNodes)
	const beside = "keeper.beside.k1=n1,keeper.beside.k2=n2,keeper.beside.k3=n3"
	for _, c := range []struct {
		values   string
		machines string // of n1 to n5, and of k1 to k3
		budgets  map[string]int
	}{
		{"", "n1 n2 n3 n4 n5 k1 k2 k3", map[string]int{"prod": 7}},
		{"keeper.beside=null", "n1 n2 n3 n4 n5 k1 k2 k3", map[string]int{"prod": 7}},
		{beside, "n1 n2 n3 n4 n5 n1 n2 n3", map[string]int{"prod": 4, "prod-keepers": 2}},
		{beside + ",keepers.threshold=3", "n1 n2 n3 n4 n5 n1 n2 n3", map[string]int{"prod": 5, "prod-keepers": 3}},
		{"keeper.beside.k1=n5,keeper.beside.k2=n4,keeper.beside.k3=", "n1 n2 n3 n4 n5 n5 n4 k3", map[string]int{"prod": 5, "prod-keepers": 1}},
	} {
		var machines []string
		budgets := map[string]int{}
		for _, o := range decodeAll[object](t, run(t, helmTemplate(sourceChart, five, image, "--set="+c.values))) {
			switch o.Kind {
			case "StatefulSet":
				machines = append(machines, o.Spec.Template.Spec.NodeSelector["node-restriction.kubernetes.io/dsv-prod"])
			case "PodDisruptionBudget":
				budgets[o.Metadata.Name] = o.Spec.MinAvailable
			}
		}
		if got := strings.Join(machines, " "); got != c.machines {
			t.Errorf("%q: the machines are %s, want %s", c.values, got, c.machines)
		}
		if !maps.Equal(budgets, c.budgets) {
			t.Errorf("%q: the budgets are %v, want %v", c.values, budgets, c.budgets)
		}
	}
}

// An old cluster.yaml, a rollback or an uninstall would otherwise stop nodes and keepers.
func TestHelmDeletesNoMember(t *testing.T) {
	needTools(t)
	type object struct {
		Kind     string
		Metadata struct{ Labels, Annotations map[string]string }
	}
	kept := map[string]int{}
	for _, o := range decodeAll[object](t, run(t, helmTemplate(sourceChart, clusterValues(t, fiveNodes), image))) {
		if o.Metadata.Labels["dsv/id"] != "" && o.Metadata.Annotations["helm.sh/resource-policy"] == "keep" {
			kept[o.Kind]++
		}
	}
	if want := map[string]int{"StatefulSet": 8, "Service": 8, "ServiceAccount": 8}; !maps.Equal(kept, want) {
		t.Errorf("Helm keeps %v, want %v", kept, want)
	}
}

func TestReleasedChartNamesItsImage(t *testing.T) {
	needTools(t)
	const script = "../../tools/dist/chart.sh"
	dir := t.TempDir()
	released := "example.com/owner/dsv:1@sha256:" + strings.Repeat("5e1f", 16)
	run(t, exec.Command(script, released, dir))
	chart := filepath.Join(dir, "dsv-"+version.Release+".tgz")
	five := clusterValues(t, fiveNodes)
	jobs := backupValues("a", "b", "c", "d") + ",auditExport.secret=a,rotation.secret=r"
	for want, args := range map[string][]string{released: {five, jobs}, "example.com/dsv:1": {five, jobs, image}} {
		images := regexp.MustCompile(` image: .*`).FindAllString(run(t, helmTemplate(chart, args...)), -1)
		if !slices.Equal(slices.Compact(images), []string{` image: "` + want + `"`}) {
			t.Errorf("the pods have %q, want %s", images, want)
		}
	}
	for _, bad := range []string{"", "example.com/dsv:1@", `dsv"`, "a\nb"} {
		out, err := exec.Command(script, bad, dir).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "is not the name of an image") {
			t.Errorf("%q: %v\n%s", bad, err, out)
		}
	}
}
