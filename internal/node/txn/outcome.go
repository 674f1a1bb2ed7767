package txn

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// onDecision returns the result for a decision that this node has applied.
func (a *attempt) onDecision(e replica.Event) (Result, error) {
	s := e.Decided.Status
	res := Result{Tx: a.txid, Status: s, Position: e.Position}
	switch {
	case e.Decided.Digest != a.prepare.Digest:
		return res, errRetry // another writer has used our txid after our COMMIT was void
	case s.State == meta.TxCommitted, !s.DuplicateOf.IsZero():
		return res, nil
	}
	return res, a.req.Rejection(s)
}

// noQuorumError returns the error for a missed write quorum. It names the holders that refused and, after a timeout,
// those that have not answered.
func (a *attempt) noQuorumError(timeout bool) error {
	var silent []string
	for rank, h := range a.holders {
		if slices.Contains(a.refusedRanks, rank) || timeout && !slices.Contains(a.countedAcks, a.verifiedAcks[rank]) {
			silent = append(silent, string(h))
		}
	}
	err := quorumError(len(a.countedAcks), a.writeQuorum, silent, a.holderErr)
	switch {
	case dsv.KindOf(err) == dsv.KindDiskFull:
		dsv.AsError(err).Detail = "nothing took effect: the disk is full, or the store is missing, on " + strings.Join(a.fullHolders, ", ")
	case peer.IsLagging(a.holderErr) && dsv.CodeOf(err) == dsv.CodeWriteQuorum:
		dsv.AsError(err).Detail += "; " + string(a.holderErrFrom) + " says: " + dsv.AsError(a.holderErr).Detail
	}
	return err
}

// fail ends an attempt without a decision. If a COMMIT was sent, the outcome is unknown. Otherwise the attempt is
// aborted, and fails with cause.
//
// An attempt that the log has failed counts as in flight too. Holders cannot trust an abort, so they go on reporting
// the write to readers until the log is back, and the caller must not be told that it has left nothing behind.
func (a *attempt) fail(cause error) (Result, error) {
	if a.commitSent() {
		return Result{Tx: a.txid}, request.UnknownOutcome(a.txid)
	}
	a.abort()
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
	return a.fail(a.noQuorumError(true))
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
