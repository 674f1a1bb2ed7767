package txn

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// onDecision returns the result for a decision that this node has applied.
func (a *attempt) onDecision(e replica.Event) (Result, error) {
	s := e.Decided.Status
	res := Result{Tx: a.txid, Status: s, Position: e.Position}
	switch {
	case e.Decided.Digest != a.prepare.Digest:
		// Another writer has used the id, after a void COMMIT of this attempt had shown it the preimage.
		return res, errRetry
	case s.State == meta.TxCommitted, !s.DuplicateOf.IsZero():
		return res, nil
	}
	return res, a.req.Rejection(s)
}

// fail ends an attempt that has no decision and is in no group. It keeps I8: the caller hears that nothing took effect
// only if no COMMIT was sent. Nobody else can send one, since only this attempt knows the preimage of its id.
func (a *attempt) fail(cause error) (Result, error) {
	if a.commitSent() {
		return Result{Tx: a.txid}, request.UnknownOutcome(a.txid)
	}
	if !a.prepareSent() {
		return Result{Tx: a.txid}, cause
	}
	a.abort()
	// Holders cannot trust an abort, so they go on reporting the write to readers until the log is back. The caller must
	// not be told that such a write has left nothing behind (I18).
	if dsv.CodeOf(cause) == dsv.CodeLogUnavailable {
		cause = request.UnknownOutcome(a.txid)
	}
	if hook.FailPoint(hook.AfterAbort) {
		cause = hook.ErrDropped
	}
	return Result{Tx: a.txid}, cause
}

// onContextDone ends an attempt whose context has ended. If the decision has arrived by now, it returns that.
func (a *attempt) onContextDone(events <-chan replica.Event) (Result, error) {
	for len(events) > 0 {
		if e := <-events; e.Decided != nil {
			return a.onDecision(e)
		}
	}
	return a.fail(a.timeoutError())
}

// errStopped ends an attempt because the replica has stopped.
var errStopped = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Phase: dsv.PhaseOrdering, Detail: "this node has stopped; nothing took effect", Err: replica.ErrStopped}

// abort asks every holder and learner to remove what it has staged. It does not wait for them.
func (a *attempt) abort() {
	if hook.FailPoint(hook.BeforeAbort) {
		return
	}
	for _, h := range slices.Concat(a.holders, a.learners) {
		if h != "" {
			a.r.tasks.Go(func() { a.r.peers.Abort(a.r.tasks.Ctx, h, a.txid) })
		}
	}
}
