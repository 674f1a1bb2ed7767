package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// duplicateTimeout is how long an attempt may outlast its caller in finishDuplicate.
const duplicateTimeout = 500 * time.Millisecond

// LookupIdempotencyKey returns the transaction whose outcome is stored under the request's idempotency key, as far as
// this node has applied the log. An outcome is final, so a hit is reliable. A miss proves nothing.
func (r *Runner) LookupIdempotencyKey(req *request.Write) (first dsv.TxID, ok bool, err error) {
	if req.IdempotencyKey == "" {
		return first, false, nil
	}
	err = r.db.View(func(tx store.Txn) error {
		first, ok, err = meta.LookupIdempotencyKey(tx, r.partitions.PartitionOf(req.NS), req.NS, req.Caller, req.IdempotencyKey)
		return err
	})
	return first, ok, err
}

// mayBeDuplicate reports whether the caller may have canceled this uncommitted attempt because another node has already
// answered the same request.
func (a *attempt) mayBeDuplicate(ctx context.Context) bool {
	staged := a.prepareSent() && !a.commitSent()
	return staged && errors.Is(ctx.Err(), context.Canceled) && a.req.IdempotencyKey != ""
}

// finishDuplicate goes on to commit an attempt whose idempotency key already has an outcome, so that the log rejects it
// as a duplicate. It fails any other attempt.
//
// Without a decision, the holders would report the attempt as staged until it expires. Meanwhile reads of its secrets
// would need the log, and an update to the same value would create a version.
func (a *attempt) finishDuplicate(ctx context.Context, events <-chan replica.Event) (Result, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), duplicateTimeout)
	defer cancel()
	if _, err := a.r.appender.Barrier(ctx, a.txid.Partition); err != nil {
		return a.onContextDone(events)
	}
	if _, answered, err := a.r.LookupIdempotencyKey(&a.req.Write); err != nil || !answered {
		return a.onContextDone(events)
	}
	a.goAlone()
	return a.awaitOutcome(ctx, events)
}
