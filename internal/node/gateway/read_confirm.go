package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
)

const (
	decisionWait = 4 * time.Millisecond  // the decision of a staged transaction is normally on its way
	appliedWait  = 50 * time.Millisecond // what is in the log is normally on its way to this node
	quorumWait   = time.Second / 4       // for one more reply than k, where k replies tolerate no false one
	pullWait     = time.Second / 2       // for all that a read lacks, where records come from peers and no barrier can help
)

// confirmation is the evidence that a read collects about whether this node's state is the newest.
type confirmation struct {
	// confirmed says that the match is the newest state. It is true from the start if query.fresh is.
	confirmed bool

	// replies counts the holders whose active store has answered. At least k are needed, so that one of them has each
	// acknowledged write.
	replies int
	// decidedOffset is the largest offset of a decision or holder change in any reply. This node must apply it.
	decidedOffset int64
	// staged has the transactions that holders have staged. This node must know their decisions, or pass a barrier.
	staged stagedWrites
	// stagedTruncated says that a holder has staged more than its reply could list, so only a barrier helps.
	stagedTruncated bool
	// holdersChangedAt is the offset of the newest holder change that was applied here before the holders were asked.
	// The replies prove nothing once this node has applied a later one.
	holdersChangedAt int64

	// behind says that a holder has a log or a store that this node does not know. Then k replies are enough only if
	// one of them may be false.
	behind bool
	// aheadErr is set if a holder knows something that this node's log lacks. Then no barrier replaces the replies.
	aheadErr error
	// pullUntil is the end of pullWait. It is zero until the read waits for pulled records.
	pullUntil time.Time

	unsettled
}

// unsettled describes the writes that a read has not waited for.
type unsettled struct {
	// pending is set if a holder has named a write whose decision the read did not wait for, or if one
	// dishonest holder could have hidden a write.
	pending bool
	// undecided is set in the first of these cases.
	undecided bool
	// mayRemove is set if such a write may do more than add a version.
	mayRemove bool
}

// notePending records that the read does not wait for the staged writes.
func (c *confirmation) notePending() {
	c.undecided = c.undecided || c.stagedTruncated || len(c.staged) > 0
	c.pending = c.pending || c.undecided
	c.mayRemove = c.mayRemove || c.stagedTruncated
	for _, write := range c.staged {
		c.mayRemove = c.mayRemove || !write.effect.OnlyAdds
	}
}

// countReply adds what a holder's reply says about the newest state to the confirmation.
func (r *quorumRead) countReply(a replica.FetchResponse) {
	r.replies++
	r.stagedTruncated = r.stagedTruncated || len(a.Staged) >= replica.MaxStaged
	r.staged.add(a, r.secrets.identity.ID())
}

// toleratesFalseReply reports whether there are enough replies that one of them may be false.
func (r *quorumRead) toleratesFalseReply() bool {
	return r.replies >= r.repliesToTolerateOne()
}

// repliesToTolerateOne is n-w+2. So many holders include two that have staged an acknowledged write.
func (r *quorumRead) repliesToTolerateOne() int {
	return len(r.holders) - r.secrets.member.Quorum.W + 2
}

// hasEnoughReplies reports whether the replies can confirm a state. Where k replies tolerate no false one, as with four
// or seven nodes, they are enough only if no other comes in time and none has shown that this node is behind.
func (r *quorumRead) hasEnoughReplies(began time.Time) bool {
	switch {
	case r.replies < r.k:
		return false
	case r.toleratesFalseReply():
		return true
	case r.behind:
		return false
	}
	return r.gathering.Remaining()+r.gathering.Outstanding() == 0 || time.Since(began) > quorumWait
}

// confirm makes the match the newest state, in most cases without asking the log.
//
// This keeps reads linearizable (I9; docs/design/protocol.md, "A strict read"). Of every k holders, one has the newest
// acknowledged write, staged or decided. So once this node has applied up to the largest offset that k holders call
// decided, and knows the decision of every transaction that they have staged, its own state is the newest.
func (r *quorumRead) confirm(ctx context.Context) error {
	nothingNew := len(r.staged) == 0 && r.decidedOffset <= r.applied
	switch err := r.catchUp(ctx); {
	case errors.Is(err, errPending):
		// Any state will do for a comparison that ends at a pending write.
		r.confirmed = true
		r.notePending()
		return nil
	case err != nil:
		return err
	}
	r.confirmed = true
	r.pending = r.pending || !r.toleratesFalseReply()
	// The match must come from the state that was just confirmed. The first lookup did, if nothing was applied since.
	if nothingNew && r.secrets.partitions.Applied(r.partition) == r.applied {
		return nil
	}
	return r.refreshMatch(ctx)
}

// catchUp waits until this node has applied everything that the holders named, as far as it could change the answer.
func (r *quorumRead) catchUp(ctx context.Context) error {
	if err := r.waitDecided(ctx); err != nil {
		return err
	}
	if r.q.ignoreStaged || r.unaffected(r.q.path, r.q.version, r.staged) {
		r.pending = true
		clear(r.staged)
	}
	// A partition of a closed log decides nothing more.
	known := !r.stagedTruncated && (r.secrets.partitions.LogClosed(r.partition) || r.awaitDecisions(ctx))
	// After a holder change, the replies may come from replaced stores, which prove nothing.
	sameHolders := r.secrets.partitions.Head(r.partition).HoldersChangedAt == r.holdersChangedAt
	if known && sameHolders {
		return nil
	}
	return r.barrier(ctx)
}

// errPending ends a comparison that has met a pending write. A barrier would not make it count.
var errPending = dsv.E(dsv.KindConflict, "pending", "another write to the secret is under way")

// endsAtPending reports whether the read is a comparison that has met a pending write, and may end with the version
// that it has matched. If that is outdated, the update's check fails, or else it makes a version that does no harm.
func (r *quorumRead) endsAtPending() bool {
	if r.q.compare == nil || r.confirmed || len(r.staged) == 0 {
		return false
	}
	// A write that holders report as staged may be acknowledged already, since they can lag too.
	return r.q.compare.needsNewest == nil || !r.q.compare.needsNewest()
}

// barrier appends a BARRIER to the log and waits until it is applied here. Staged transactions no longer matter then:
// each is either decided here, or was not acknowledged when the read began.
func (r *quorumRead) barrier(ctx context.Context) error {
	if r.endsAtPending() {
		return errPending
	}
	_, err := r.secrets.appender.Barrier(ctx, r.partition)
	if err != nil {
		return r.explainBarrierError(ctx, err)
	}
	r.notePending()
	clear(r.staged)
	r.stagedTruncated = false
	return nil
}

// limitWait bounds a wait for log records. While this node pulls them from peers, all waits of a read share pullWait
// instead.
func (r *quorumRead) limitWait(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if !r.secrets.freshness.Pulling(r.partition) {
		return context.WithTimeout(ctx, limit)
	}
	if r.pullUntil.IsZero() {
		r.pullUntil = time.Now().Add(pullWait)
	}
	return context.WithDeadline(ctx, r.pullUntil)
}

// waitDecided waits until this node has applied the largest offset that a holder has named. A dishonest holder may name
// an offset that no log has, so after a short wait it falls back to a barrier, which proves just as much.
func (r *quorumRead) waitDecided(ctx context.Context) error {
	if r.secrets.partitions.Applied(r.partition) >= r.decidedOffset {
		return nil
	}
	short, cancel := r.limitWait(ctx, appliedWait)
	defer cancel()
	err := r.secrets.partitions.WaitApplied(short, dsv.Position{Partition: r.partition, Offset: r.decidedOffset})
	switch {
	case err == nil, errors.Is(err, replica.ErrStopped):
		return err
	case ctx.Err() != nil:
		return replica.ErrLogUnresponsive
	}
	return r.barrier(ctx)
}

// awaitDecisions waits a moment until the decisions of all staged transactions are applied here.
// It reports whether they are.
func (r *quorumRead) awaitDecisions(ctx context.Context) bool {
	if len(r.staged) == 0 {
		return true
	}
	ctx, cancel := r.limitWait(ctx, decisionWait)
	defer cancel()
	for t := range r.staged {
		if !r.awaitDecision(ctx, t) {
			return false
		}
	}
	return true
}

func (r *quorumRead) awaitDecision(ctx context.Context, t dsv.TxID) bool {
	for {
		next := dsv.Position{Partition: r.partition, Offset: r.secrets.partitions.Applied(r.partition) + 1}
		if s, err := r.secrets.lookupTx(t); err != nil || s.State != meta.TxNone {
			return err == nil
		}
		if ctx.Err() != nil || r.secrets.partitions.WaitApplied(ctx, next) != nil {
			return false
		}
	}
}
