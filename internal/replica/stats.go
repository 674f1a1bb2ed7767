package replica

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// Stats counts what this node holds. Staged are transactions that are not decided yet,
// StagedBytes their shards. Damaged counts the shards found damaged since the start.
type Stats struct {
	Shards, Holes, Staged, Damaged int64
	StagedBytes                    int64
	Level                          uint32 // of records that may be written
	Partitions                     []PartitionStats
}

// PartitionStats is the state of one partition.
type PartitionStats struct {
	Partition dsv.Partition
	Head      meta.Head
	Begin     int64  // place of the oldest record in the log, as last heard
	Diverged  string // why the partition stopped, "" if it did not
	// Digest is the newest state digest, at offset DigestAt.
	DigestAt int64
	Digest   [32]byte
}

// Stats returns the current counters.
func (r *Replica) Stats() Stats {
	s := Stats{
		Shards: r.stats.shards.Load(), Holes: r.stats.holes.Load(), Staged: r.stats.staged.Load(),
		Damaged: r.stats.damaged.Load(), StagedBytes: r.stats.stagedBytes.Used(), Level: r.ConfigOf(0).Level,
	}
	for _, p := range r.parts {
		p.mu.Lock()
		s.Partitions = append(s.Partitions, PartitionStats{
			Partition: p.id, Head: p.head, Begin: r.cfg.Log.LastBegin(p.id), Diverged: r.Diverged(p.id), DigestAt: p.digestAt,
			Digest: p.digests[p.digestAt],
		})
		p.mu.Unlock()
	}
	return s
}
