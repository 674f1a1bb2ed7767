package gateway

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
)

// sendRequests starts a round of requests to the holders. It requests shards only if the matched version has a value.
func (r *quorumRead) sendRequests(ctx context.Context) {
	r.close() // the round before, if there was one
	r.auditFetch(nil)
	clear(r.shards.states)
	r.holdersChangedAt = r.secrets.partitions.Head(r.partition).HoldersChangedAt
	req := replica.FetchRequest{Path: r.q.path, ShardOnly: r.confirmed, Next: max(r.applied+1, 0), Mounts: r.q.mounts}
	req.Describe = !r.confirmed && (r.q.version > 0 || r.q.path.Key.IsZero() || r.q.purpose == dsv.AuditCompare)
	if r.wantsValue() {
		req.Set = r.match.shareSet()
		req.Version = r.match.version.Number
	}
	r.request = req
	r.gathering = r.secrets.peers.Gather(ctx, r.holders, req, r.q.session.proof(r.q.verb))
	r.gathering.ShardSize = r.shardSize()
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

// awaitReply waits for one more reply. If that takes too long, it asks the remaining holders.
func (r *quorumRead) awaitReply(ctx context.Context) error {
	reply, ok := r.gathering.Next(ctx, r.gathering.Hedge())
	switch {
	case ok:
		r.handleReply(reply)
	case ctx.Err() != nil:
		return r.notEnoughShardsError(r.shards.count())
	case r.gathering.Remaining() > 0:
		r.gathering.More(r.gathering.Remaining())
	case r.gathering.Outstanding() == 0:
		return r.onHoldersExhausted(ctx)
	}
	return nil
}

// handleReply passes a holder's response on to the confirmation and the combiner. A reply is that response, or an error
// in its place. For a reply that is of no use, it asks one more holder.
func (r *quorumRead) handleReply(reply peer.Reply) {
	if r.shards.answered(reply.Rank) {
		return // The k replies must come from k different holders.
	}
	if !r.accept(reply) {
		r.gathering.More(1)
		return
	}
	response := reply.Response
	if !r.confirmed {
		r.countReply(response)
	}
	shardState := r.shards.add(r.secrets.member.Quorum, &r.match.version, reply.Rank, response.State, response.Shard)
	if shardState != response.State {
		r.secrets.logBadShard(reply.Node, r.q.path)
	}
	withheld := shardState == state.ShardNotAsked && !r.request.Set.IsZero() // The holder cannot write its audit log.
	if shardState.Lost() || withheld {
		r.gathering.More(1)
	}
}

func (sec *Secrets) logBadShard(holder dsv.NodeID, path dsv.Path) {
	if sec.logLimiter.Allow(string(holder)) {
		sec.logger.Warn("a holder's shard does not match its digest", "holder", holder, "path", path)
	}
}

// accept reports whether a reply counts. It records what even a rejected reply reveals: that the log goes
// further than this node has applied, or why the holder failed.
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
	if reply.Err == nil {
		if r.confirmed || !newerLog && r.secrets.partitions.IsActiveStore(r.partition, reply.Node, response.Store) {
			return true
		}
	}
	r.behind = r.behind || reply.Err == nil || errors.Is(reply.Err, holder.ErrOtherStore)
	if r.holderErr == nil || isDenial(reply.Err) {
		r.holderErr = reply.Err
	}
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
