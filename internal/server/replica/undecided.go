package replica

import "github.com/dsvault/dsv"

// Undecided returns the staged transactions that would change some secrets of a namespace, or any of its secrets if
// there are no keys. The zero key stands for its limits and mounts. From MaxStaged on, there may be more.
// Call it before the snapshot is taken: see stagedIndex.
func (s *Shards) Undecided(ns dsv.Namespace, keys ...dsv.Key) (staged []dsv.TxID) {
	index := s.staged[s.parts.PartitionOf(ns)]
	if len(keys) == 0 {
		return index.of(dsv.Path{NS: ns})
	}
	for _, key := range keys {
		if len(staged) < MaxStaged {
			staged = append(staged, index.exactly(dsv.Path{NS: ns, Key: key})...)
		}
	}
	return staged
}
