package gateway

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
)

// sendRequests starts a round of requests to the holders. It requests shards only if the matched version has a value.
func (r *quorumRead) sendRequests(ctx context.Context) {
	// No shard of an earlier round stays, since it belongs to another share set.
	r.close()
	r.auditFetch(nil)
	clear(r.shards.states)
	// This is read before any holder is asked, so that catchUp notices each holder change that could void a reply.
	r.holdersChangedAt = r.secrets.partitions.Head(r.partition).HoldersChangedAt
	req := replica.FetchRequest{Path: r.q.path, ShardOnly: r.confirmed, Next: max(r.applied+1, 0), Mounts: r.q.mounts}
	req.Describe = !r.confirmed && (r.q.version > 0 || r.q.path.Key.IsZero() || r.q.compare != nil)
	if r.q.wantsValue(&r.match.version) {
		req.Set = r.match.shareSet()
		req.Version = r.match.version.Number
	}
	r.gather(ctx, req, r.q.verb, r.shardSize())
	// Holders that had not acknowledged their shard at the commit come first, so that reads find missing shards.
	acked := r.match.version.Holders
	if len(acked) < len(r.holders) && !r.match.shareSet().IsZero() {
		r.gathering.Prefer(func(rank int) bool { return !slices.Contains(acked, uint32(rank)) })
	}
	if r.confirmed || r.repliesToTolerateOne() <= r.k {
		r.gathering.Start(r.k)
	} else {
		r.gathering.More(r.k + 1) // k replies would tolerate no false one.
	}
}

// awaitReply waits for one more reply, and decides what to do if none can come.
func (r *quorumRead) awaitReply(ctx context.Context) error {
	switch {
	case r.await(ctx, r.gathering.Hedge(), r.handleReply):
		return nil
	case ctx.Err() != nil:
		return r.notEnoughShardsError(r.shards.count())
	}
	return r.onHoldersExhausted(ctx)
}

// handleReply passes a holder's reply on to the confirmation and the fetch, and reports whether it was of use.
func (r *quorumRead) handleReply(reply peer.Reply) (useful bool) {
	// The k replies must come from k different holders.
	if r.shards.answered(reply.Rank) {
		return true
	}
	if !r.accept(reply) {
		r.reject(reply)
		return false
	}
	if !r.confirmed {
		r.countReply(reply.Response)
	}
	return r.addShards(reply)
}

// accept reports whether a reply counts. It records what even a rejected reply reveals: that the log goes
// further than this node has applied.
func (r *quorumRead) accept(reply peer.Reply) bool {
	response := reply.Response
	newerLog := max(response.Decided, response.HoldersChangedAt) >= r.secrets.log.FirstOffset()+dsv.LogPlaces
	if newerLog {
		r.aheadErr = errLogRebuilt
	} else {
		// This holds for an unknown store too: this node may just not have applied its JOIN yet.
		r.decidedOffset = max(r.decidedOffset, response.Decided, response.HoldersChangedAt)
		if dsv.CodeOf(reply.Err) == dsv.CodeLogDiverged {
			r.aheadErr = errDivergedAt(reply.Node)
		}
	}
	// Only the active store of a holder confirms a state, since another may lack what the node has acknowledged. A shard
	// counts from any store, because its digest is checked.
	if reply.Err == nil {
		if r.confirmed || !newerLog && r.secrets.partitions.IsActiveStore(r.partition, reply.Node, response.Store) {
			return true
		}
	}
	r.behind = r.behind || reply.Err == nil || errors.Is(reply.Err, holder.ErrOtherStore)
	return false
}

// errDivergedAt replaces a holder's own error, because a holder must not choose what the caller is told.
func errDivergedAt(holder dsv.NodeID) error {
	return dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged, string(holder)+
		" reports that this namespace's part of the log is damaged; `dsvctl status` says what to do")
}

// onHoldersExhausted decides what to do once every holder has answered or failed. A version that was replaced during
// this read is looked up again, and a read without a value is answered after a barrier. Anything else is a 503, never
// an older version.
func (r *quorumRead) onHoldersExhausted(ctx context.Context) error {
	if !r.confirmed && (!r.q.needValue || r.match.shareSet().IsZero()) {
		if err := r.barrierObstacle(); err != nil {
			return err
		}
		if err := r.barrier(ctx); err != nil {
			return err
		}
		r.confirmed = true
		return r.refreshMatch(ctx)
	}
	before := r.match.shareSet()
	if r.confirmed && r.waitDecided(ctx) == nil {
		if err := r.refreshMatch(ctx); err != nil || r.match.shareSet() != before {
			return err
		}
	}
	return r.notEnoughShardsError(r.shards.count())
}

// refreshMatch runs the lookup again. If the match has other shards now, it asks the holders for those.
func (r *quorumRead) refreshMatch(ctx context.Context) error {
	before := r.match.shareSet()
	if err := r.lookup(ctx); err != nil {
		return err
	}
	if r.needsShards() && r.match.shareSet() != before {
		r.rounds++
		if r.rounds > maxRounds {
			return r.notEnoughShardsError(0)
		}
		r.sendRequests(ctx)
	}
	return nil
}
