package restore

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/recovery"
)

// zonedRestore returns a restore of six nodes in three zones, whose topology names no zones, quorum or protected prefix.
func zonedRestore(t *testing.T) Options {
	t.Helper()
	was := setuptest.Zoned("2+2+2")
	was.Protected = []string{"pay"}
	setuptest.Must(t, was.Check())
	setuptest.Must(t, was.SignFirstConfig(setup.NewKeys(&was)))
	first, err := base64.StdEncoding.DecodeString(was.Config)
	setuptest.Must(t, err)
	o := Options{Options: setup.Options{Dir: t.TempDir(), Topology: setuptest.Zoned("2+2+2")}}
	o.Topology.Zones = nil
	for _, id := range was.Members() {
		header := recovery.Header{ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}, Zones: was.Zones}
		o.Backups = append(o.Backups, backupset.Backup{File: "file", Header: header})
	}
	return o
}

func TestRestoreKeepsZonesAndTellsDifferences(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Options)
		says   string
		zone   string // of n6
	}{
		"no zones": {func(*Options) {}, "are kept: a: n1, n2, k1; b: n3, n4, k2; c: n5, n6, k3", "c"},
		"other zones": {
			func(o *Options) { o.Topology.Zones = o.Backups[0].Zones.With("n6", "d") },
			"The zone of n6 is d in the topology, and c in the backups", "d",
		},
		"a new keeper beside a node": {
			func(o *Options) {
				o.Topology.Keepers.Keepers[2] = dsv.KeeperAddress{Keeper: "k9", Addr: "127.0.0.1:9009"}
			},
			"are kept: a: n1, n2, k1, k9;", "c",
		},
		"a new keeper elsewhere": {
			func(o *Options) { o.Topology.Keepers.Keepers[2].Keeper = "k9" }, "are dropped, since they lack k9", "",
		},
		"malformed zones": {
			func(o *Options) { o.Backups[0].Zones = placement.Zones{"a": {"n1", "\n"}, "\n": {"n2"}} }, "(a: n1) are dropped", "",
		},
		"backups of 0.4": {func(o *Options) {
			for i := range o.Backups {
				o.Backups[i].Zones = nil
			}
		}, "do not record them", ""},
	} {
		t.Run(name, func(t *testing.T) {
			o := zonedRestore(t)
			c.change(&o)
			if out := byHand(t, o); !strings.Contains(out, c.says) || !strings.Contains(out, "The backups protect pay, which") {
				t.Errorf("it says:\n%s", out)
			}
			node, err := config.Load(setup.Layout{Dir: o.Dir}.NodeConfig("n1"), nil)
			if err != nil || node.Zones.Of("n6") != c.zone || node.Quorum.N != 6 {
				t.Errorf("a node has the zones %v and the quorum %v: %v", node.Zones, node.Quorum, err)
			}
		})
	}
}

func TestRestoreNamesAllThatItCannotChange(t *testing.T) {
	o := zonedRestore(t)
	o.Topology.Quorum = dsv.Quorum{N: 6, K: 3, W: 4}
	o.Topology.Log.Partitions = 2
	refuse(t, o, dsv.KindInvalid, "w: 4 in the topology, 5 in the backup\n  partitions: 2 in the topology, 12 in the backup")
}

func TestARepeatedRestoreStaysAPractice(t *testing.T) {
	o := zonedRestore(t)
	byHand(t, o)
	o.Practice = true
	byHand(t, o)
	o.Practice = false
	refuse(t, o, dsv.KindConflict, "add --practice")
}

func TestRestoreOntoOtherZonesKeepsTheQuorum(t *testing.T) {
	was := setuptest.Zoned("1+1+1+1")
	setuptest.Must(t, was.Check())
	setuptest.Must(t, was.SignFirstConfig(setup.NewKeys(&was)))
	first, err := base64.StdEncoding.DecodeString(was.Config)
	setuptest.Must(t, err)
	o := Options{Options: setup.Options{Dir: t.TempDir(), Topology: setuptest.Zoned("2+1+1"), Offline: true}}
	for _, id := range was.Members() {
		header := recovery.Header{Cluster: was.Cluster.Name, ClusterID: was.Cluster.ID, Node: id, Configs: [][]byte{first}}
		o.Backups = append(o.Backups, backupset.Backup{File: "file", Header: header})
	}
	if out := byHand(t, o); !strings.Contains(out, "it holds 2 shards, enough to read secrets") {
		t.Errorf("the restore does not judge the new zones by the old quorum:\n%s", out)
	}
}
