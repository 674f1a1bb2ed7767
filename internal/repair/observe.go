package repair

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store/state"
)

// ReadResult is what a read has learned about the shards of one version. The repairer keeps neither field.
type ReadResult struct {
	Version *meta.Version
	States  map[int]state.ShardState // by rank, of the holders that have answered
}

func (r ReadResult) sawMissing() bool {
	for _, s := range r.States {
		if s.Lost() {
			return true
		}
	}
	return false
}

// shortage is a version whose holders were asked for a repair because a read found a shard missing.
type shortage struct {
	good      int // good shards: those that the read has seen, and those repaired since
	pending   int
	responses chan error
}

// Observe takes all values that one request has read, and starts the repair of the latest versions whose shards are
// low. Where the request found a shard missing, it waits until more than k shards are good, for readWait in all.
func (r *Repairer) Observe(ctx context.Context, results ...ReadResult) {
	shortages := r.enqueue(results)
	if len(shortages) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	for _, s := range shortages {
		for ; s.pending > 0 && s.good <= r.member.Quorum.K; s.pending-- {
			select {
			case err := <-s.responses:
				if err == nil {
					s.good++
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// Trigger is Observe without the wait.
func (r *Repairer) Trigger(results ...ReadResult) { r.enqueue(results) }

// enqueue queues the repair requests that results call for, and returns the versions that are worth waiting for: those
// of which the read itself found a shard missing. A holder's report that it is repairing causes no wait, so a false
// report delays nobody.
func (r *Repairer) enqueue(results []ReadResult) (shortages []shortage) {
	repairing := r.inspector.RepairingNodes()
	for _, result := range results {
		sawMissing := result.sawMissing()
		if !sawMissing && len(repairing) == 0 {
			continue
		}
		holders, good := r.holdersToRepair(result, repairing)
		if len(holders) == 0 {
			continue
		}
		s := shortage{good: good, responses: make(chan error, len(holders))}
		ref := state.ShardRef{Path: result.Version.Path, Version: result.Version.Number}
		for _, h := range holders {
			if r.requests.add(h, request{ref: ref, done: s.responses}) {
				s.pending++
			}
		}
		if sawMissing && s.pending > 0 {
			shortages = append(shortages, s)
		}
	}
	return shortages
}

// holdersToRepair returns the holders to ask for a repair, and how many holders have shown a good shard. It returns
// none unless the version is the latest and its shards are low. If the read found a shard missing, it returns all
// reachable holders that did not show a good shard, and otherwise only those of them that are repairing.
func (r *Repairer) holdersToRepair(result ReadResult, repairing []dsv.NodeID) (targets []dsv.NodeID, good int) {
	v := result.Version
	if !v.Live() || r.partitions.Age(r.partitions.PartitionOf(v.Path.NS), v.ShareSetE) < lateShardGrace {
		return nil, 0
	}
	holders, err := r.partitions.Holders(v.Path.NS)
	if err != nil {
		return nil, 0
	}
	sawMissing := result.sawMissing()
	presumedGood := 0
	for rank, h := range holders {
		switch found := result.States[rank]; {
		case !r.cfg.Peers.Reachable(h):
		case found == state.ShardGood:
			good++
		case found.Lost(), slices.Contains(repairing, h):
			targets = append(targets, h)
		default:
			presumedGood++
			if sawMissing {
				targets = append(targets, h)
			}
		}
	}
	if good+presumedGood > r.member.Quorum.K+r.cfg.TriggerBuffer {
		return nil, 0
	}
	return targets, good
}
