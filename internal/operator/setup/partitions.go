package setup

import "github.com/dsvault/dsv/internal/config"

// proposedPartitions returns the number of partitions for a topology that names none. The quorum must be set.
//
// Writes share a record only within a partition, so one partition is fastest. But a partition has n holders, and it
// takes several to give further nodes a part of the shards.
func (t *Topology) proposedPartitions() int {
	founded := t.Config != "" // An earlier release has then given it the default.
	if founded || len(t.Nodes) > t.Quorum.N {
		return config.Default().Log.Partitions
	}
	return 1
}

// KeepPartitions replaces a proposed number of partitions by the number that the cluster has.
func (t *Topology) KeepPartitions(actual int) {
	if t.PartitionsProposed {
		t.Log.Partitions = actual
		t.PartitionsProposed = false
	}
}
