package replica

import (
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// ProgressGossip supplies gossip with how far this node has applied the log, and keeps what gossip reports about the
// voters. Any member can forge gossip, so it serves only to start pulls.
type ProgressGossip struct {
	partitions *Partitions

	mu       sync.Mutex
	received map[dsv.Partition]peerProgress
}

// peerProgress is the gossip about one partition.
type peerProgress struct {
	by      map[dsv.NodeID]*wire.Progress
	ahead   int64 // the highest offset that k voters have applied
	readers int   // how many voters read the partition from Kafka
}

// Progress returns what this node gossips about each partition and the control topic.
func (g *ProgressGossip) Progress() []*wire.Progress {
	return lists.Map(g.partitions.all, func(p *partitionState) *wire.Progress {
		return &wire.Progress{Partition: uint32(p.id), Offset: p.currentHead().Offset, ReadsKafka: g.partitions.readsKafka(p)}
	})
}

// ObserveProgress takes what a member has gossiped about some partitions. It does not block.
func (g *ProgressGossip) ObserveProgress(from dsv.NodeID, progress []*wire.Progress) {
	for _, at := range progress {
		if p := g.partitions.find(at.GetPartition()); p != nil {
			g.observe(p.id, from, at)
		}
	}
}

func (g *ProgressGossip) observe(p dsv.Partition, from dsv.NodeID, at *wire.Progress) {
	voters := g.partitions.votersOf(p)
	if !slices.Contains(voters, from) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	by := g.received[p].by
	if by == nil {
		by = map[dsv.NodeID]*wire.Progress{}
	}
	by[from] = at
	reported := lists.FilterMap(voters, func(node dsv.NodeID) (*wire.Progress, bool) { return by[node], by[node] != nil })
	g.received[p] = peerProgress{
		by:      by,
		ahead:   nthLargest(lists.Map(reported, (*wire.Progress).GetOffset), g.partitions.env.quorum.K),
		readers: lists.Count(reported, (*wire.Progress).GetReadsKafka),
	}
}

// summary returns the highest offset of p that k voters have applied or -1, and how many voters read p from Kafka.
func (g *ProgressGossip) summary(p dsv.Partition) (ahead int64, readers int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	received, ok := g.received[p]
	if !ok {
		return -1, 0
	}
	return received.ahead, received.readers
}
