package gateway

import (
	"context"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Write makes one change to one secret. An update or put of the value that is current already, by a caller who may read
// it, makes no version.
//
// CheckWrite validates and authorizes the operation, and transact does the work.
func (sec *Secrets) Write(ctx context.Context, s *Session, ns dsv.Namespace, op dsv.Op, m Meta) (dsv.Written, error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, err
	}
	if err := request.CheckPositions(sec.partitions.PartitionOf(ns), op); err != nil {
		return dsv.Written{}, err
	}
	req := sec.newRequest(s, ns, []dsv.Op{op}, m)
	if options := req.Ops[0].Options; options.GetMovedTo() != nil {
		to, err := sec.findCopy(ctx, s, dsv.Path{NS: ns, Key: op.Key}, options)
		if err != nil {
			return dsv.Written{}, err
		}
		options.MovedTo = to
	}
	out, _, err := sec.runOps(ctx, s, req, []dsv.Op{op})
	if err != nil || len(out) == 0 {
		return dsv.Written{}, request.WithOp(err, string(op.Kind), dsv.Path{NS: ns, Key: op.Key}.String())
	}
	return out[0], nil
}

// Batch performs all operations or none, at one offset of the log. They are either all writes or all gets. Like
// Write, it makes no version of a value that is current already.
func (sec *Secrets) Batch(
	ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta,
) (out dsv.BatchResult, err error) {
	if err := s.CheckBatch(ns, ops, m); err != nil {
		return dsv.BatchResult{}, err
	}
	if err := request.CheckPositions(sec.partitions.PartitionOf(ns), ops...); err != nil {
		return dsv.BatchResult{}, err
	}
	if ops[0].Kind == dsv.OpGet {
		out, err = sec.batchGet(ctx, s, ns, ops)
	} else {
		out.Written, out.Position, err = sec.runOps(ctx, s, sec.newRequest(s, ns, ops, m), ops)
	}
	return out, request.WithOp(err, "batch", ns.String())
}

// newRequest returns the transaction for ops. The proof names no verbs, because a holder derives them from the
// operations.
func (sec *Secrets) newRequest(s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) *txn.Request {
	return &txn.Request{Write: request.NewWrite(s.author(), ns, ops, m), Proof: s.proof(0), InFlight: new(sync.WaitGroup)}
}

// runOps runs the transaction that req has for ops. A purge also takes rotation records along, and a destroy
// leaves none behind.
func (sec *Secrets) runOps(ctx context.Context, s *Session, req *txn.Request, ops []dsv.Op) ([]dsv.Written, dsv.Position, error) {
	if err := sec.checkDestroys(req.NS, ops); err != nil {
		s.auditWrites(req, nil, err)
		return nil, dsv.Position{}, err
	}
	if slices.ContainsFunc(ops, request.IsPlainPurge) {
		return sec.runPurge(ctx, s, req, ops)
	}
	return sec.runAudited(ctx, s, req)
}

// runAudited calls transact, and writes an audit record for each operation.
func (sec *Secrets) runAudited(ctx context.Context, s *Session, req *txn.Request) ([]dsv.Written, dsv.Position, error) {
	written, position, err := sec.transact(ctx, s, req)
	s.auditWrites(req, written, err)
	return written, position, err
}

// transact has txn.Runner.Run commit a write, unless its idempotency key already has an outcome. An update to the
// value that the secret already has writes only its new dates and metadata, and the outcome that an idempotency key
// has to keep. An update starts over whenever another write overtakes it: see request.Update.
//
// A request with preconditions never gets the outcome of an earlier try, because it may have read older versions than
// that try did. It gets request.ErrIdempotencyKeyReused, and its caller reads again.
func (sec *Secrets) transact(ctx context.Context, s *Session, req *txn.Request) (_ []dsv.Written, _ dsv.Position, err error) {
	defer func() { err = absenceExplainer{sec.db, sec.partitions, s}.explainRejection(&req.Write, err) }()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	u := &update{secrets: sec, session: s, req: req}
	defer u.close()
	for {
		first, known, err := sec.firstOutcome(s, req)
		if err != nil {
			return nil, dsv.Position{}, err
		}
		if known && len(req.Checks) == 0 {
			return sec.replayOutcome(ctx, s, req, first)
		}
		if err := req.CheckExpiries(); err != nil {
			return nil, dsv.Position{}, err
		}
		if err := sec.refuseRevival(ctx, s, &req.Write); err != nil {
			return nil, dsv.Position{}, err
		}
		toRun, unchanged, err := u.plan(ctx)
		if err != nil {
			return nil, dsv.Position{}, err
		}
		if toRun == nil {
			return unchanged, unchanged[0].Position, nil
		}
		res, err := sec.run(ctx, s, toRun)
		switch {
		case req.WasOvertaken(res.Status):
			u.Overtaken()
		case err != nil:
			return nil, dsv.Position{}, err
		case res.Status.State == meta.TxCommitted:
			u.committed = true
			return sec.writeResults(req, res.Status, res.Tx, res.Position), res.Position, nil
		case res.Status.Code == dsv.CodeIdempotencyReuse, len(req.Checks) > 0:
			return nil, dsv.Position{}, request.ErrIdempotencyKeyReused
		}
		// Otherwise the log has found an earlier write with the idempotency key, and the next round looks it up.
	}
}

// run is txn.Runner.Run within the caller's share of the bytes in transit.
func (sec *Secrets) run(ctx context.Context, s *Session, req *txn.Request) (txn.Result, error) {
	release, err := acquireTransit(ctx, &sec.writeTransit, s, sec.transitSize(req))
	if err != nil {
		return txn.Result{}, err
	}
	res, err := sec.runner.Run(ctx, req)
	if err == nil && hook.FailPoint(hook.AfterDecision) {
		err = hook.ErrDropped
	}
	if err != nil && (ctx.Err() != nil || dsv.AsError(err).Phase == dsv.PhaseWriting) {
		release = releaseAfterSending(req.InFlight, release)
	}
	release() // A decided write must not wait for its last holder, which may be down.
	return res, err
}

// transitSize estimates the bytes that a request sends to each holder, up to maxTransit.
func (sec *Secrets) transitSize(req *txn.Request) int64 {
	size := int64(0)
	for _, op := range req.Ops {
		size += int64(op.Value.Len()*3/2/sec.member.Quorum.K) + 1<<10 // Padding adds up to a half.
	}
	return min(size, maxTransit)
}

// releaseAfterSending returns a function that calls release in the background, once the shards of an abandoned write
// have left this node.
func releaseAfterSending(sent *sync.WaitGroup, release func()) func() {
	return func() {
		go func() {
			sent.Wait()
			release()
		}()
	}
}
