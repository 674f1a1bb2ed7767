package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
)

const (
	decisionWait = 4 * time.Millisecond  // the decision of a staged transaction is normally on its way
	appliedWait  = 50 * time.Millisecond // what is in the log is normally on its way to this node
)

// count notes what a holder's answer says of the newest state.
func (r *quorumRead) count(a replica.Answer) {
	r.replies++
	r.unnamed = r.unnamed || len(a.Staged) >= replica.MaxStaged
	for _, t := range a.Staged {
		r.staged[t] = struct{}{}
	}
}

// confirm makes the match the newest state, in most cases without asking the
// log.
//
// The rule (docs/PROTOCOL.md, "A strict read"): of every k holders, one has the newest
// acknowledged write, staged or decided. So once this node has applied up to the largest offset
// that k holders call decided, and knows the decision of every transaction that they have staged,
// its own state at that moment is the newest. It waits first and looks up afterwards. If a
// transaction stays undecided, it waits for one barrier instead. It also needs a barrier if it has
// applied a change of owners since it asked the holders, because the answer of a replaced store
// proves nothing.
func (r *quorumRead) confirm(ctx context.Context) error {
	simple := len(r.staged) == 0 && r.decided <= r.applied
	if err := r.settle(ctx); err != nil {
		return err
	}
	r.confirmed, r.pending = true, r.pending || !r.bearsLiar()
	if simple && r.c.rep.Applied(r.partition) == r.applied {
		return nil // nothing was applied since the lookup
	}
	return r.lookAgain(ctx)
}

// settle waits until this node knows everything that the holders named.
func (r *quorumRead) settle(ctx context.Context) error {
	if err := r.waitDecided(ctx); err != nil {
		return err
	}
	known := !r.unnamed && (r.c.rep.Ended(r.partition) || r.awaitDecisions(ctx)) // after the end nothing is decided
	if known && r.c.rep.Head(r.partition).OwnersChangedAt == r.ownersChangedAt {
		return nil
	}
	return r.barrier(ctx)
}

// barrier appends a record to the log and waits until it is applied here. What
// any holder has staged counts no more then: either it is decided here, or it
// was not acknowledged when the read began.
func (r *quorumRead) barrier(ctx context.Context) error {
	_, err := r.c.rep.Barrier(ctx, r.partition)
	if err == nil {
		r.pending = r.pending || r.unnamed || len(r.staged) > 0
		clear(r.staged)
		r.unnamed = false
	}
	return err
}

// waitDecided waits until this node has applied the largest offset that a holder has named. It
// does not wait long, because a holder may name an offset that no log has: a barrier proves as
// much.
func (r *quorumRead) waitDecided(ctx context.Context) error {
	if r.c.rep.Applied(r.partition) >= r.decided {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, appliedWait)
	defer cancel()
	err := r.c.rep.WaitApplied(short, dsv.Position{Partition: r.partition, Offset: r.decided})
	switch {
	case err == nil, errors.Is(err, replica.ErrStopped):
		return err
	case ctx.Err() != nil:
		return replica.ErrLogSilent
	}
	return r.barrier(ctx)
}

// awaitDecisions waits a few milliseconds until the decisions of all staged transactions are applied here.
// False: the caller appends a barrier.
func (r *quorumRead) awaitDecisions(ctx context.Context) bool {
	if len(r.staged) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, decisionWait)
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
		next := dsv.Position{Partition: r.partition, Offset: r.c.rep.Applied(r.partition) + 1}
		if s, err := r.c.lookupTx(t); err != nil || s.State != meta.TxNone {
			return err == nil
		}
		if ctx.Err() != nil || r.c.rep.WaitApplied(ctx, next) != nil {
			return false
		}
	}
}
