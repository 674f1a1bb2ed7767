package gateway

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// Outcome waits for the outcome of one of the caller's transactions, for half the time of a request at most.
func (h EndToEndSession) Outcome(ctx context.Context, q e2e.Outcome) (e2e.Verdict, error) {
	t, err := dsv.ParseTxID(q.Operation)
	if err != nil || int(t.Partition) >= h.server.partitions.Count() {
		return e2e.Verdict{}, e2e.ErrMalformed
	}
	return h.awaitOutcome(ctx, t, q.Epoch)
}

func (h EndToEndSession) awaitOutcome(ctx context.Context, t dsv.TxID, epoch uint64) (e2e.Verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, h.server.timeout/2)
	defer cancel()
	for {
		next := dsv.Position{Partition: t.Partition, Offset: h.server.partitions.Applied(t.Partition) + 1}
		if v, err := h.appliedOutcome(t, epoch); err != nil || v.Status.State != meta.TxNone {
			return v, err
		}
		if ctx.Err() != nil || h.server.partitions.WaitApplied(ctx, next) != nil {
			return e2e.Verdict{}, request.UnknownOutcome(t)
		}
	}
}

// appliedOutcome returns the outcome of a transaction, as far as this node has applied the log. epoch is that of the
// transaction's PREPARE, or 0 if it is unknown.
func (h EndToEndSession) appliedOutcome(t dsv.TxID, epoch uint64) (e2e.Verdict, error) {
	// The epoch is read first. A COMMIT that the later snapshot lacks then comes after that CONFIG, and is void.
	superseded := epoch != 0 && h.server.partitions.ConfigOf(t.Partition).Epoch > epoch
	st, err := h.server.secrets.lookupTx(t)
	if err = cmp.Or(h.server.health.CanRead(t.Partition), err); err != nil {
		return e2e.Verdict{}, err
	}
	decided := st.State == meta.TxCommitted || st.State == meta.TxRejected
	switch {
	case st.State == meta.TxForgotten:
		return e2e.Verdict{}, errOutcomeForgotten
	case st.State == meta.TxNone && superseded, decided && st.Caller != h.session.Caller.ID:
		st = meta.TxStatus{State: meta.TxExpired}
	case decided && !h.session.isOwnWrite(st):
		return e2e.Verdict{}, auth.ErrDenied
	}
	v := e2e.Verdict{Tx: t, Status: st}
	if len(st.Results) != 1 {
		return v, nil
	}
	result := st.Results[0]
	path, err := e2e.Name{Namespace: st.Namespace, Key: result.GetKey()}.Path()
	switch {
	case err != nil:
	case result.GetKind() == metapb.OpKind_SET_LIMITS:
		v.Limits, err = h.server.secrets.appliedLimits(path.NS, v.Position())
	case result.GetLabeled():
		v.Labels, err = replica.Read(h.server.db, func(tx store.Txn) (dsv.Labels, error) { return meta.LookupLabels(tx, t.Partition, path) })
	}
	return v, err
}

// Key strictly reads the outcome that is stored under one of the caller's idempotency keys.
func (h EndToEndSession) Key(ctx context.Context, q e2e.Key) (e2e.Verdict, error) {
	w, err := h.newWrite(q)
	if err != nil {
		return e2e.Verdict{}, err
	}
	if err := h.session.Authorize(AnyOnNamespace(auth.SecretVerbs, w.NS)); err != nil {
		return e2e.Verdict{}, err
	}
	if _, err := h.server.secrets.readNamespace(ctx, h.session, auth.SecretVerbs, w.NS, false, lookupNothing); err != nil {
		return e2e.Verdict{}, err
	}
	first, used, err := h.server.runner.LookupIdempotencyKey(w)
	if !used {
		return e2e.Verdict{}, err
	}
	return h.appliedOutcome(first, 0)
}
