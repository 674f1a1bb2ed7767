package setup_test

import (
	"io"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

func withPartitions(partitions int) setup.Topology {
	top := setuptest.Topology("127.0.0.1:1")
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
	run := func(dir string, partitions int) (setup.Topology, error) {
		o := setup.Options{Dir: dir, Topology: withPartitions(partitions), Offline: true}
		if err := setup.Run(t.Context(), o, io.Discard); err != nil {
			return setup.Topology{}, err
		}
		return setup.LoadTopology(setup.Layout{Dir: dir}.Topology())
	}
	dir := t.TempDir()
	if _, err := run(dir, 12); err != nil {
		t.Fatal(err)
	}
	if got, err := run(dir, 0); err != nil || got.Log.Partitions != 12 {
		t.Errorf("a second init has %d partitions: %v", got.Log.Partitions, err)
	}
	if _, err := run(dir, 1); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("a second init that names another number: %v", err)
	}
}
