package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/state"
)

// hedgeAfter is how long the first k+1 holders have before the rest is asked.
const hedgeAfter = 8 * time.Millisecond

// ask starts asking the holders. It requests shards only if the version that was found has a value.
func (r *quorumRead) ask(ctx context.Context) {
	r.close() // the round before, if there was one
	clear(r.states)
	r.ownersChangedAt = r.c.rep.Head(r.partition).OwnersChangedAt
	req := replica.FetchRequest{Path: r.q.path, Local: r.confirmed}
	if r.wantsValue() {
		req.Set, req.Version = r.match.shareSet(), r.match.version.Number
	}
	r.gathering = r.c.peers.Gather(ctx, r.holders, req, r.q.by.proof(r.q.verb))
	r.gathering.ShardSize = r.shardSize()
	// Those holders come first that had not acknowledged their shard when it was committed: if one has a hole, this read sees it.
	if had := r.match.version.Holders; len(had) < len(r.holders) && !r.match.shareSet().IsZero() {
		r.gathering.Prefer(func(rank int) bool { return !slices.Contains(had, uint32(rank)) })
	}
	r.gathering.More(r.k + 1)
}

// next waits for one more reply and asks more holders where it takes too long.
func (r *quorumRead) next(ctx context.Context) error {
	reply, ok := r.gathering.Next(ctx, hedgeAfter)
	switch {
	case ok:
		r.take(reply)
	case ctx.Err() != nil:
		return r.tooFew(len(r.shards))
	case r.gathering.Left() > 0:
		r.gathering.More(r.gathering.Left())
	case r.gathering.Outstanding() == 0:
		return r.exhausted(ctx)
	}
	return nil
}

func (r *quorumRead) take(reply peer.Reply) {
	if _, again := r.states[reply.Rank]; again {
		return // the k replies must come from k different holders
	}
	answer := reply.Answer
	newer := max(answer.Decided, answer.OwnersChangedAt) >= r.c.rep.Log().First()+dsv.LogPlaces
	if newer {
		r.ahead = errOldLog
	} else if dsv.CodeOf(reply.Err) == dsv.CodeLogDiverged { // a holder must not choose what the caller is told
		r.ahead = dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged, string(reply.Node)+" says that the part of the log that this namespace lies in is damaged; `dsvctl status` says what to do")
	}
	if !newer { // also of a store that does not count, since this node has not read its JOIN
		r.decided = max(r.decided, answer.Decided, answer.OwnersChangedAt)
	}
	if reply.Err != nil || !r.confirmed && (newer || !r.c.rep.CurrentStore(r.partition, reply.Node, answer.Store)) {
		r.behind = r.behind || reply.Err == nil || dsv.AsError(reply.Err).Detail == auth.ErrOtherStore.Detail
		if r.failed == nil || isDenial(reply.Err) {
			r.failed = reply.Err
		}
		r.gathering.More(1)
		return
	}
	if !r.confirmed {
		r.count(answer)
	}
	found := answer.State
	if found == state.ShardGood {
		v := r.match.version
		if reply.Rank >= len(v.Digests) || shard.Check(r.c.rep.Quorum(), answer.Shard, v.ShareSet, reply.Rank, v.Digests[reply.Rank]) != nil {
			if found = state.ShardDamaged; r.c.lines.Allow(string(reply.Node)) {
				r.c.cfg.Logger.Warn("a holder's shard does not match its digest", "holder", reply.Node, "path", r.q.path)
			}
		} else {
			r.shards[reply.Rank] = answer.Shard
		}
	}
	r.states[reply.Rank] = found
	if found == state.ShardMissing || found == state.ShardDamaged {
		r.gathering.More(1)
	}
}

// combine rebuilds the value from k shards. Each fits its digest (see take), so other shards would not help after an error.
func (r *quorumRead) combine() (result, error) {
	b := shard.Binding{ClusterID: r.c.rep.ClusterID(), Path: r.q.path, Set: r.match.version.ShareSet}
	value, err := shard.Combine(r.c.rep.Quorum(), b, r.match.version.Digests, r.shards)
	if err != nil {
		return result{}, &dsv.Error{Kind: dsv.KindInternal, Code: dsv.CodeInternal, Op: "combine", Path: r.q.path.String(), Err: err}
	}
	return r.result(value)
}

// exhausted decides what to do once every holder has answered or failed. A
// version that was replaced under this read is looked up again, and a
// read without a value is answered after a barrier. Anything else is a 503,
// never an older version.
func (r *quorumRead) exhausted(ctx context.Context) error {
	if !r.confirmed && (!r.q.value || r.match.shareSet().IsZero()) {
		if err := r.noFallback(); err != nil {
			return err
		}
		if err := r.barrier(ctx); err != nil {
			return err
		}
		r.confirmed = true
		return r.lookAgain(ctx)
	}
	if before := r.match.shareSet(); r.confirmed && r.waitDecided(ctx) == nil {
		if err := r.lookAgain(ctx); err != nil || r.match.shareSet() != before {
			return err
		}
	}
	return r.tooFew(len(r.shards))
}

// lookAgain looks the answer up again. If it has other shards now, the holders
// are asked for those.
func (r *quorumRead) lookAgain(ctx context.Context) error {
	before := r.match.shareSet()
	if err := r.look(ctx); err != nil {
		return err
	}
	if r.needsShards() && r.match.shareSet() != before {
		if r.rounds++; r.rounds > maxRounds {
			return r.tooFew(0)
		}
		r.ask(ctx)
	}
	return nil
}
