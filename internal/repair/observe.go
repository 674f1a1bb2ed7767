package repair

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/state"
)

// ReadResult is what a read has learned about the shards of one version. The repairer keeps neither field.
type Reading struct {
	Version *meta.Version
	States  map[int]state.ShardState // by rank, of the holders that have answered
}

func (r Reading) sawMissing() bool {
	for _, s := range r.States {
		if s.Lost() {
			return true
		}
	}
	return false
}

// shortage is a version whose holders were asked for a repair because a read found a shard missing.
type shortage struct {
	good    int // good shards: those that the read has seen, and those repaired since
	asked   int
	answers chan error
}

// Observe takes all values that one request has read, and starts the repair of the latest versions whose shards are
// low. Where the request found a shard missing, it waits until more than k shards are good, for Config.Deadline in all.
func (r *Repairer) Observe(ctx context.Context, readings ...Reading) {
	shortages := r.request(readings)
	if len(shortages) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.cfg.Deadline, defaultReadWait))
	defer cancel()
	for _, s := range shortages {
		for ; s.asked > 0 && s.good <= r.member.Quorum.K; s.asked-- {
			select {
			case err := <-s.answers:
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
func (r *Repairer) Trigger(readings ...Reading) { r.request(readings) }

// enqueue queues the repair requests that results call for, and returns the versions that are worth waiting for: those
// of which the read itself found a shard missing. A holder's report that it is repairing causes no wait, so a false
// report delays nobody.
func (r *Repairer) request(readings []Reading) (shortages []shortage) {
	repairing := r.inspector.RepairingNodes()
	for _, reading := range readings {
		sawMissing := reading.sawMissing()
		if !sawMissing && len(repairing) == 0 {
			continue
		}
		holders, good := r.doubtful(reading, repairing)
		if len(holders) == 0 {
			continue
		}
		s := shortage{good: good, answers: make(chan error, len(holders))}
		ref := state.ShardRef{Path: reading.Version.Path, Version: reading.Version.Number}
		for _, h := range holders {
			if r.requests.add(h, request{ref: ref, answer: s.answers}) {
				s.asked++
			}
		}
		if sawMissing && s.asked > 0 {
			shortages = append(shortages, s)
		}
	}
	return shortages
}

// holdersToRepair returns the holders to ask for a repair, and how many holders have shown a good shard. It returns
// none unless the version is the latest and its shards are low. If the read found a shard missing, it returns all
// reachable holders that did not show a good shard, and otherwise only those of them that are repairing.
func (r *Repairer) doubtful(reading Reading, repairing []dsv.NodeID) (ask []dsv.NodeID, good int) {
	v := reading.Version
	if !v.Live() || r.parts.Age(r.parts.PartitionOf(v.Path.NS), v.ShareSetE) < onItsWay {
		return nil, 0
	}
	holders, err := r.parts.Holders(v.Path.NS)
	if err != nil {
		return nil, 0
	}
	sawMissing := reading.sawMissing()
	presumedGood := 0
	for rank, h := range holders {
		switch found := reading.States[rank]; {
		case !r.cfg.Peers.Reachable(h):
		case found == state.ShardGood:
			good++
		case found.Lost(), slices.Contains(repairing, h):
			ask = append(ask, h)
		default:
			presumedGood++
			if sawMissing {
				ask = append(ask, h)
			}
		}
	}
	if good+presumedGood > r.member.Quorum.K+r.cfg.TriggerBuffer {
		return nil, 0
	}
	return ask, good
}
