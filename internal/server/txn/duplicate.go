package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/store"
)

// duplicateTimeout is how long an attempt may outlast its caller in finishDuplicate.
const duplicateTimeout = 500 * time.Millisecond

// Answered finds the transaction that answered the request's idempotency key, in what this node has applied.
// An outcome is final, so finding it is enough; not finding it decides nothing.
func (r *Runner) Answered(req *request.Write) (first dsv.TxID, ok bool, err error) {
	if req.IdempotencyKey == "" {
		return first, false, nil
	}
	err = r.db.View(func(tx store.Txn) error {
		first, ok, err = meta.LookupIdempotencyKey(tx, r.parts.PartitionOf(req.NS), req.NS, req.Caller, req.IdempotencyKey)
		return err
	})
	return first, ok, err
}

// mayBeDuplicate reports whether the caller may have left this staged attempt because another node has answered it.
func (a *attempt) mayBeDuplicate(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.Canceled) && a.req.IdempotencyKey != "" && !a.handed()
}

// finishDuplicate lets the log reject an attempt whose idempotency key has an outcome, and gives up any other.
// Without a verdict, holders report the attempt until it expires. Reads of its secrets would need the log meanwhile,
// and an update to the same value would make a version.
func (a *attempt) finishDuplicate(ctx context.Context, events <-chan replica.Event) (Result, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), duplicateTimeout)
	defer cancel()
	if _, err := a.r.appender.Barrier(ctx, a.tx.Partition); err != nil {
		return a.deadline(events)
	}
	if _, answered, err := a.r.Answered(&a.req.Write); err != nil || !answered {
		return a.deadline(events)
	}
	return a.await(ctx, events)
}
