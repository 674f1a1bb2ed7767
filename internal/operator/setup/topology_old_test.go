package setup

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

// oldFormTopology is goodTopology in the form of release 0.1.
const oldFormTopology = `cluster: prod
brokers: ["kafka.example.com:9094"]
nodes:
  - {id: n1, host: vault1.example.com}
  - {id: n2, host: vault2.example.com, ports: {api: 9000}}
  - {id: n3, host: 10.0.0.3, names: [vault3.example.com, "10.0.0.4"]}
  - {id: n4, host: vault4.example.com, ports: {api: 1, peer: 7, gossip: 9}, data_dir: /var/lib/dsv}
  - {id: n5, host: vault5.example.com}
keepers:
  - {id: k1, host: keeper1.example.com}
  - {id: k2, host: keeper2.example.com, port: 9100}
  - {id: k3, host: keeper3.example.com}
`

func TestOldTopologyEqualsCurrent(t *testing.T) {
	for _, c := range []struct {
		name, text string
		change     func(*Topology)
		warning    string
	}{
		{"defaults", oldFormTopology, func(*Topology) {}, "brokers is deprecated: use log.brokers"},
		{"every key", oldFormTopology + "partitions: 4\nbroker_tls: false\nthreshold: 3\n", func(want *Topology) {
			want.Log.Partitions = 4
			want.Log.TLS = false
			want.Keepers.Threshold = 3
		}, "broker_tls is deprecated: use log.tls"},
		{"an id of its own", oldFormTopology + "id: 6f1d\n", func(*Topology) {}, "id has no effect"},
		{"the id of a CONFIG", oldFormTopology + "id: 6f1d\nconfig: AAAA\n", func(want *Topology) {
			want.Cluster.ID = "6f1d"
			want.Config = "AAAA"
			want.Log.Partitions = 12
		}, "id is deprecated: use cluster.id"},
		{"a mixture", goodTopology + "partitions: 4\n", func(want *Topology) {
			want.Log.Partitions = 4
		}, "partitions is deprecated: use log.partitions"},
		{"a mixture that agrees", goodTopology + "brokers: [\"kafka.example.com:9094\"]\n", func(*Topology) {}, "brokers is"},
	} {
		t.Run(c.name, func(t *testing.T) {
			want, err := load(t, goodTopology)
			if err != nil || want.Warnings != nil {
				t.Fatalf("today's form gives %q: %v", want.Warnings, err)
			}
			c.change(&want)
			got, err := load(t, c.text)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(Topology{}, "Warnings", "Proposed", "PartitionsProposed")); diff != "" {
				t.Error(diff)
			}
			if !strings.Contains(strings.Join(got.Warnings, "\n"), c.warning) {
				t.Errorf("the warnings %q lack %q", got.Warnings, c.warning)
			}
		})
	}
}

func TestOldTopologyKeepsItsDefaultQuorum(t *testing.T) {
	seven := strings.Replace(oldFormTopology, "keepers:", "  - {id: n6, host: a}\n  - {id: n7, host: b}\nkeepers:", 1)
	got, err := load(t, seven)
	if err != nil || got.Quorum != (dsv.Quorum{N: 5, K: 3, W: 4}) {
		t.Errorf("quorum %+v: %v", got.Quorum, err)
	}
}

// Each fault has the key and the line that the file has.
func TestOldTopologyFaults(t *testing.T) {
	edit := func(from, to string) string { return strings.Replace(oldFormTopology, from, to, 1) }
	for want, text := range map[string]string{
		"line 1: cluster: \"my_cluster\" must be":            edit("prod", "my_cluster"),
		"line 2: brokers: must be a list":                    edit(`["kafka.example.com:9094"]`, "kafka"),
		"line 2: brokers[0]: \"kafka.example.com\" must be":  edit(":9094", ""),
		"line 10: keepers[0].host: is missing":               edit(", host: keeper1.example.com", ""),
		"line 11: keepers[1].port: ":                         edit("9100", "70000"),
		"line 11: keepers[1].id: \"k1\" is also":             edit("id: k2", "id: k1"),
		"line 13: partitions: 5000 must be 1 to 1024":        oldFormTopology + "partitions: 5000\n",
		"line 13: threshold: 4 must be at most":              oldFormTopology + "threshold: 4\n",
		"line 14: threshold: is given twice":                 oldFormTopology + "threshold: 2\nthreshold: 2\n",
		"line 2: brokers: contradicts log.brokers":           oldFormTopology + "log: {brokers: [\"other:1\"]}\n",
		"line 13: broker_tls: contradicts log.tls":           oldFormTopology + "broker_tls: false\nlog: {tls: true}\n",
		"line 13: partitions: contradicts log.partitions":    oldFormTopology + "partitions: 4\nlog: {partitions: 5}\n",
		"line 14: cluster: contradicts cluster.name":         goodTopology + "cluster: other\n",
		"line 14: id: contradicts cluster.id":                strings.Replace(goodTopology, "prod", "prod, id: a", 1) + "id: b\n",
		"line 15: threshold: contradicts keepers.threshold,": goodTopology + "  threshold: 2\nthreshold: 3\n",
	} {
		_, err := load(t, text)
		if len(configtest.Listed(t, err)) != 1 || !strings.Contains(err.Error(), want) {
			t.Errorf("want only %q, got %v", want, err)
		}
	}
}

func TestInitWritesNoDeprecatedKeys(t *testing.T) {
	top, err := load(t, oldFormTopology+"id: 6f1d\n")
	if err != nil {
		t.Fatal(err)
	}
	lay := Layout{t.TempDir()}
	var out strings.Builder
	for range 2 { // The second run must take the same file for the same topology.
		if err := Run(t.Context(), Options{Dir: lay.Dir, Topology: top, Offline: true}, &out); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(out.String(), "WARNING: in the topology, id has no effect") {
		t.Errorf("init does not warn:\n%s", &out)
	}
	stored, err := LoadTopology(lay.Topology())
	if err != nil || stored.Warnings != nil {
		t.Errorf("cluster.yaml gives %q: %v", stored.Warnings, err)
	}
	c, err := config.Load(lay.NodeConfig("n1"), nil)
	if err != nil || c.Warnings != nil {
		t.Errorf("dsv.yaml gives %q: %v", c.Warnings, err)
	}
}

func TestOldDirectoryIsLeftAlone(t *testing.T) {
	dir := configtest.OldDirectory(t)
	top, err := LoadTopology(Layout{dir}.Topology())
	if err != nil {
		t.Fatalf("the old cluster.yaml cannot describe a new cluster: %v", err)
	}
	refused := func(dir string) {
		t.Helper()
		for _, topology := range []Topology{{}, top} {
			configtest.RefusesOld(t, dir, func() error {
				return Run(t.Context(), Options{Dir: dir, Topology: topology, Offline: true}, io.Discard)
			})
		}
		configtest.RefusesOld(t, dir, func() error {
			_, err := Open(dir, io.Discard)
			return err
		})
	}
	refused(dir)
	refused(filepath.Join(dir, "nodes", "n1"))

	// Somebody may have rewritten the topology in today's form.
	if err := os.WriteFile(Layout{dir}.Topology(), []byte(goodTopology), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(dir)
}
