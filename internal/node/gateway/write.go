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
func (sec *Secrets) Write(ctx context.Context, s *Session, ns dsv.Namespace, op dsv.Op, m Meta) (dsv.Written, error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, err
	}
	if err := request.CheckPositions(sec.partitions.PartitionOf(ns), op); err != nil {
		return dsv.Written{}, err
	}
	out, err := sec.change(ctx, s, ns, []dsv.Op{op}, m)
	if err != nil || len(out.Written) == 0 {
		return dsv.Written{}, request.WithOp(err, string(op.Kind), dsv.Path{NS: ns, Key: op.Key}.String())
	}
	return out.Written[0], nil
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
		out, err = sec.change(ctx, s, ns, ops, m)
	}
	return out, request.WithOp(err, "batch", ns.String())
}

// change carries out checked operations in one transaction.
func (sec *Secrets) change(ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) (dsv.BatchResult, error) {
	req := sec.newRequest(s, ns, ops, m)
	if slices.ContainsFunc(ops, request.IsRemoval) {
		return sec.remove(ctx, s, req, ops)
	}
	return sec.transact(ctx, s, req)
}

// newRequest returns the transaction for ops. The proof names no verbs, because a holder derives them from the
// operations.
func (sec *Secrets) newRequest(s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) *txn.Request {
	return &txn.Request{Write: request.NewWrite(s.author(), ns, ops, m), Proof: s.proof(0), InFlight: new(sync.WaitGroup)}
}

// transact takes a request to its outcome, and writes an audit record for each of its operations.
//
// It goes in rounds, and each has txn.Runner.Run decide one transaction. Another round follows only if the log has
// rejected that transaction for something that this gateway could not know in advance:
//
//   - Another write has overtaken an update, which must compare its value again (see request.Update).
//   - An earlier copy of the request has used the idempotency key, and its outcome is the answer.
func (sec *Secrets) transact(ctx context.Context, s *Session, req *txn.Request) (out dsv.BatchResult, err error) {
	defer func() {
		err = absenceExplainer{sec.db, sec.partitions, s}.explainRejection(&req.Write, err)
		s.auditWrites(req, out.Written, err)
	}()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	u := &update{secrets: sec, session: s, req: req}
	defer u.close()
	for {
		// This lookup only saves work. The log alone keeps a repeated request from taking effect twice.
		first, known, err := sec.firstOutcome(s, req)
		if err != nil {
			return out, err
		}
		if known && req.MayReplay() {
			return sec.replayOutcome(ctx, s, req, first)
		}

		// These checks depend on the time, so they come after the lookup: a repeated request must still get its outcome.
		if err := req.CheckExpiries(); err != nil {
			return out, err
		}
		if err := sec.refuseRevival(ctx, s, &req.Write); err != nil {
			return out, err
		}

		// An update of the value that is current already makes no version (I17), and may need no transaction at all.
		round, unchanged, err := u.plan(ctx)
		if err != nil {
			return out, err
		}
		if round == nil {
			return dsv.BatchResult{Written: unchanged, Position: unchanged[0].Position}, nil
		}

		res, err := sec.runWithinTransit(ctx, s, round)
		switch {
		case req.WasOvertaken(res.Status):
			u.Overtaken()
		case err != nil:
			return out, err
		case res.Status.State == meta.TxCommitted:
			u.committed = true
			return dsv.BatchResult{Written: sec.writeResults(req, res.Status, res.Tx, res.Position), Position: res.Position}, nil
		case res.Status.Code == dsv.CodeIdempotencyReuse, !req.MayReplay():
			return out, request.ErrIdempotencyKeyReused
		default:
			// It is a duplicate. This node has now applied the earlier outcome, so the next round finds it.
		}
	}
}

// runWithinTransit calls txn.Runner.Run once the caller may have the request's shards in transit.
func (sec *Secrets) runWithinTransit(ctx context.Context, s *Session, req *txn.Request) (txn.Result, error) {
	release, err := acquireTransit(ctx, &sec.writeTransit, s, sec.transitSize(req))
	if err != nil {
		return txn.Result{}, err
	}
	res, err := sec.runner.Run(ctx, req)
	if err == nil && hook.FailPoint(hook.AfterDecision) {
		err = hook.ErrDropped
	}
	if abandoned := err != nil && (ctx.Err() != nil || dsv.AsError(err).Phase == dsv.PhaseWriting); abandoned {
		// Its shards count until they have left this node, or a caller could fill the connections by giving up early.
		go func() {
			req.InFlight.Wait()
			release()
		}()
		return res, err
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
