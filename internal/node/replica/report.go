package replica

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// Stats counts what this node holds.
type Stats struct {
	Shards      int64        // staged ones included
	Missing     int64        // shards that it should have and lacks
	Damaged     int64        // shards that were found damaged since the start
	Staged      int64        // transactions that are not decided yet
	StagedBytes int64        // the size of those
	Level       format.Level // of the records that may be written
	Partitions  []PartitionStats
}

// PartitionStats is the state of one partition.
type PartitionStats struct {
	Partition dsv.Partition
	Head      meta.Head
	Begin     int64 // the offset of the oldest record in the log, as Kafka last reported it
	Stop      state.Stop
	Staged    int   // transactions that are staged here and not decided yet
	DigestAt  int64 // the offset of Digest
	Digest    [32]byte
}

// Inspector reports what this node's copy holds, for the status, the metrics and the other nodes.
type Inspector struct {
	env           *env
	health        *health.Monitor
	partitions    *Partitions
	shards        *Shards
	sync          *SyncMonitor
	freshness     *Freshness
	holderChanges *holderTracker
}

// Stats returns the current counters.
func (in *Inspector) Stats() Stats {
	counts := &in.shards.counts
	s := Stats{
		Shards:      counts.shards.Load(),
		Missing:     counts.missing.Load(),
		Damaged:     counts.damaged.Load(),
		Staged:      counts.staged.Load(),
		StagedBytes: counts.stagedBytes.Used(),
		Level:       in.partitions.ConfigOf(0).Level,
	}
	for _, p := range in.partitions.data {
		ps := PartitionStats{
			Partition: p.id,
			Begin:     in.env.log.LastBegin(p.id),
			Stop:      p.currentStop(),
			Staged:    in.shards.staged[p.id].len(),
		}
		p.mu.Lock()
		ps.Head, ps.DigestAt, ps.Digest = p.head, p.digestOffset, p.digests[p.digestOffset]
		p.mu.Unlock()
		s.Partitions = append(s.Partitions, ps)
	}
	return s
}

// CurrentWithoutKafka reports whether only Kafka keeps this node from finishing its start, while its peers show that
// it has the cluster's present state.
func (in *Inspector) CurrentWithoutKafka() bool {
	lacksKafka := in.health.Has(health.LogThroughPeers, health.LogDown)
	return lacksKafka && !in.health.Has(health.PreventsServing, health.NotMember) && in.freshness.Current()
}

// Info returns what this replica reports to other nodes about its copy.
func (in *Inspector) Info() *wire.Info {
	stats := in.Stats()
	info := &wire.Info{
		Shards:          stats.Shards,
		MissingShards:   stats.Missing,
		Repairing:       in.shards.anyDue() || !in.shards.knowsMissing(),
		Staged:          stats.Staged,
		Settings:        in.partitions.Tokens().Revision(),
		Epoch:           in.partitions.Config().Epoch,
		InSync:          in.freshness.InSync(),
		HolderChanges:   in.holderChanges.report(),
		Partitions:      in.sync.PartitionStatuses(),
		Refusing:        in.health.Has(health.ClosesAuthenticate),
		Level:           format.Newest,
		Clock:           time.Now().Unix(),
		Writers:         in.shards.room.report(),
		SettingsStopped: in.partitions.control.stopped(),
	}
	if f := in.health.Find(health.StallsWrites); f != nil {
		info.Stalled = true
		info.StalledBy = f.Kind.ID()
	}
	if !info.Stalled && in.freshness.throughPeers() {
		info.Stalled = true // See Stalled.
		info.ThroughPeers = true
		info.Outage = uint32(in.env.log.Outage().Cause)
	}
	if f := in.health.Find(health.StoreReplaced); f != nil {
		info.ShownWarning = f.Error()
	}
	for _, p := range stats.Partitions {
		info.Applied += p.Head.Offset + 1
	}
	return info
}

// TooFullToApply reports whether a member's free space is below half its floor, where it applies log records only
// while its reserve lasts. The member notices the end of that only at the next record.
func TooFullToApply(free, floor int64) bool { return 0 <= free && free < floor/2 }
