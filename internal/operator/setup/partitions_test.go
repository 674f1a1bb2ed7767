package setup

import (
	"encoding/base64"
	"io"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/recovery"
)

func withPartitions(partitions int) Topology {
	top := topology("127.0.0.1:1")
	top.Log.Partitions = partitions
	return top
}

func TestProposedPartitionsUseEveryNode(t *testing.T) {
	for quorum, want := range map[dsv.Quorum]int{{N: 5, K: 3, W: 4}: 1, {N: 4, K: 2, W: 3}: 12} {
		top := withPartitions(0)
		top.Quorum = quorum
		if err := top.Check(); err != nil {
			t.Fatal(err)
		}
		if got := top.NodeConfig(top.Nodes[0]).Log.Partitions; got != want {
			t.Errorf("five nodes with %v get %d partitions, want %d", quorum, got, want)
		}
	}
}

func TestUnnamedPartitionsAreThoseOfTheCluster(t *testing.T) {
	run := func(dir string, partitions int) (Topology, error) {
		o := Options{Dir: dir, Topology: withPartitions(partitions), Offline: true}
		if err := Run(t.Context(), o, io.Discard); err != nil {
			return Topology{}, err
		}
		return LoadTopology(Layout{dir}.Topology())
	}
	dir := t.TempDir()
	was, err := run(dir, 12)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := run(dir, 0); err != nil || got.Log.Partitions != 12 {
		t.Errorf("a second init has %d partitions: %v", got.Log.Partitions, err)
	}
	if _, err := run(dir, 1); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("a second init that names another number: %v", err)
	}

	configs := [][]byte{crypt.Must(base64.StdEncoding.DecodeString(was.Config))}
	var backups []Backup
	for _, id := range was.members() {
		header := recovery.Header{Cluster: was.Cluster.Name, ClusterID: was.Cluster.ID, Node: id, Configs: configs}
		backups = append(backups, Backup{File: "file", Header: header})
	}
	r := &Runner{Options: Options{Topology: withPartitions(0), Restore: backups}}
	r.Topology.fill()
	if err := r.checkBackups(); err != nil || r.Topology.Log.Partitions != 12 {
		t.Errorf("a restore has %d partitions: %v", r.Topology.Log.Partitions, err)
	}
}
