package replica

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/wire"
)

// Stats counts what this node holds.
type Stats struct {
	Shards      int64  // staged ones included
	Missing     int64  // shards that it should have and lacks
	Damaged     int64  // shards that were found damaged since the start
	Staged      int64  // transactions that are not decided yet
	StagedBytes int64  // the size of those
	Level       uint32 // of the records that may be written
	Partitions  []PartitionStats
}

// PartitionStats is the state of one partition.
type PartitionStats struct {
	Partition dsv.Partition
	Head      meta.Head
	Begin     int64 // the offset of the oldest record in the log, as last heard
	Stop      state.Stop
	Staged    int   // transactions that are staged here and not decided yet
	DigestAt  int64 // the offset of Digest
	Digest    [32]byte
}

// Stats returns the current counters.
func (r *Replica) Stats() Stats {
	counts := &r.shards.counts
	s := Stats{
		Shards:      counts.shards.Load(),
		Missing:     counts.missing.Load(),
		Damaged:     counts.damaged.Load(),
		Staged:      counts.staged.Load(),
		StagedBytes: counts.stagedBytes.Used(),
		Level:       r.ConfigOf(0).Level,
	}
	for _, p := range r.data {
		ps := PartitionStats{
			Partition: p.id,
			Begin:     r.env.log.LastBegin(p.id),
			Stop:      p.stopNow(),
			Staged:    r.shards.staged[p.id].len(),
		}
		p.mu.Lock()
		ps.Head, ps.DigestAt, ps.Digest = p.head, p.digestAt, p.digests[p.digestAt]
		p.mu.Unlock()
		s.Partitions = append(s.Partitions, ps)
	}
	return s
}

// Info returns what this replica reports to other nodes about its copy.
func (r *Replica) Info() *wire.Info {
	stats := r.Stats()
	info := &wire.Info{
		Shards:          stats.Shards,
		Holes:           stats.Missing,
		Repairing:       r.shards.anyDue() || !r.shards.knowsMissing(),
		Staged:          stats.Staged,
		Settings:        r.Tokens().Revision(),
		Epoch:           r.Config().Epoch,
		Whole:           r.Whole(),
		Owners:          r.owners.report(),
		Positions:       r.peers.Positions(),
		Stalled:         r.health.Has(health.StallsWrites),
		Refusing:        r.health.Has(health.ClosesAuthenticate),
		Level:           meta.Level,
		Clock:           time.Now().Unix(),
		SettingsStopped: r.control.stopped(),
	}
	if !info.Stalled && r.throughPeers() {
		info.Stalled = true // See Stalled.
		info.ThroughPeers = true
		info.Outage = uint32(r.env.log.Outage().Cause)
	}
	if f := r.health.Find(health.StoreReplaced); f != nil {
		info.Displaced = f.Error()
	}
	for _, p := range stats.Partitions {
		info.Position += p.Head.Offset + 1
	}
	return info
}
