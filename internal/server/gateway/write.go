package gateway

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/server/txn"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// Write makes one change to one secret. An update or put of the value that is current already, by a caller who may read
// it, changes nothing.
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
	out, _, err := sec.runOps(ctx, s, req, []dsv.Op{op}, request.ComparisonOf(op, m))
	if err != nil || len(out) == 0 {
		return dsv.Written{}, request.WithOp(err, string(op.Kind), dsv.Path{NS: ns, Key: op.Key}.String())
	}
	return out[0], nil
}

// Batch performs all operations or none, at one offset of the log. They are either all writes or all gets. Unlike
// Write, it does not compare values with the current ones.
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
		out.Written, out.Position, err = sec.runOps(ctx, s, sec.newRequest(s, ns, ops, m), ops, request.CompareNothing)
	}
	return out, request.WithOp(err, "batch", ns.String())
}

// newRequest returns the transaction for ops. It drops the preconditions if the cluster's format level has none yet.
// The proof names no verbs, because a holder derives them from the operations.
func (sec *Secrets) newRequest(s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) *txn.Request {
	if sec.partitions.ConfigOf(sec.partitions.PartitionOf(ns)).Level < meta.ChecksLevel {
		m.Preconditions = nil
	}
	return &txn.Request{Write: request.NewWrite(s.author(), ns, ops, m), Proof: s.proof(0), InFlight: new(sync.WaitGroup)}
}

// runOps runs the transaction that req has for ops. A purge also takes rotation records along.
func (sec *Secrets) runOps(
	ctx context.Context, s *Session, req *txn.Request, ops []dsv.Op, compare request.Comparison,
) ([]dsv.Written, dsv.Position, error) {
	if slices.ContainsFunc(ops, request.IsPlainPurge) {
		return sec.runPurge(ctx, s, req, ops, compare)
	}
	return sec.runAudited(ctx, s, req, compare)
}

// runAudited calls transact, and writes an audit record for each operation.
func (sec *Secrets) runAudited(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) ([]dsv.Written, dsv.Position, error) {
	written, position, err := sec.transact(ctx, s, req, compare)
	s.auditWrites(req, written, err)
	return written, position, err
}

// transact has txn.Runner.Run commit a write, unless its idempotency key already has an outcome. If compare asks for
// it, an update to the value that the secret already has writes nothing, except for the outcome that an idempotency key
// has to keep.
//
// A request with preconditions never gets the outcome of an earlier try, because it may have read older versions than
// that try did. It gets request.ErrIdempotencyKeyReused, and its caller reads again.
func (sec *Secrets) transact(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) (_ []dsv.Written, _ dsv.Position, err error) {
	defer func() { err = absenceExplainer{sec.db, sec.partitions, s}.explainRejection(&req.Write, err) }()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	first, known, err := sec.runner.LookupIdempotencyKey(&req.Write)
	if err != nil {
		return nil, dsv.Position{}, err
	}
	if known && len(req.Checks) == 0 {
		return sec.replayOutcome(ctx, s, req, first)
	}
	if err := req.CheckExpiries(); err != nil {
		return nil, dsv.Position{}, err
	}
	toRun := req
	if compare != request.CompareNothing {
		if err := sec.runner.Admit(req); err != nil { // Refuse early: the read can take long.
			return nil, dsv.Position{}, err
		}
		sec.runner.Announce(req)
		defer req.Withdraw()
		same, pos, err := sec.findUnchanged(ctx, s, req, compare)
		switch {
		case err != nil:
			return nil, pos, err
		case same.Number == 0: // The value counts as different, so the write runs as it is.
		case !req.NeedsLog():
			return req.UnchangedResult(same.PublicNumber(), pos), pos, nil
		default: // A KEEP goes through the log in place of the update, and adds no version.
			keep := *req
			keep.Write = req.AsKeep(same.Number)
			toRun = &keep
		}
	}
	release, err := acquireTransit(ctx, &sec.writeTransit, s, sec.transitSize(toRun))
	if err != nil {
		return nil, dsv.Position{}, err
	}
	defer func() { release() }() // A decided write must not wait for its last holder, which may be down.
	res, err := sec.runner.Run(ctx, toRun)
	if err == nil && hook.FailPoint(hook.AfterDecision) {
		err = hook.ErrDropped
	}
	if err != nil && (ctx.Err() != nil || dsv.AsError(err).Phase == dsv.PhaseWriting) {
		release = releaseAfterSending(toRun.InFlight, release)
	}
	// Without an error, the write has either committed, or the log has found an earlier one with its idempotency key.
	switch {
	case err != nil:
		return nil, dsv.Position{}, err
	case res.Status.State == meta.TxCommitted:
		return sec.writeResults(req, res.Status, res.Tx, res.Position), res.Position, nil
	case res.Status.Code == dsv.CodeIdempotencyReuse, len(req.Checks) > 0:
		return nil, dsv.Position{}, request.ErrIdempotencyKeyReused
	}
	return sec.replayOutcome(ctx, s, req, res.Status.DuplicateOf)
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

// findUnchanged returns the newest version if an update would only write its value again, and otherwise the zero
// Version. It makes a strict read before the write begins, so that nothing is stored for an update that changes
// nothing. It compares only for a caller who may read the value.
//
// In case of doubt the value counts as different, and the log decides. That is so if the value cannot be read in time
// (see request.ReadToCompare), if it is not of the version that if_version names, or if another write is pending, which
// may be decided much later (see replica.ErrOverdue).
func (sec *Secrets) findUnchanged(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) (meta.Version, dsv.Position, error) {
	ns, op := req.NS, req.Ops[0]
	path := dsv.Path{NS: ns, Key: op.Key}
	if !s.Can(OnSecret(auth.Read, path)) {
		return meta.Version{}, dsv.Position{}, nil
	}
	trims := func() bool {
		trims, _ := replica.Read(sec.db, func(tx store.Txn) (bool, error) { return meta.WritesTrim(tx, sec.partitions.Count(), path) })
		return trims // A store that cannot be read fails the write itself.
	}
	var got result
	var err error
	defer func() { got.value.Wipe() }()
	timeoutErr := request.ReadToCompare(ctx, trims, func(ctx context.Context) (bool, error) {
		got.value.Wipe()
		got, err = sec.read(ctx, &query{
			path:      path,
			session:   s,
			verb:      auth.Read,
			lookup:    sec.versionLookup(s, path, dsv.ReadOptions{}),
			needValue: true,
			purpose:   dsv.AuditCompare,
			onlySize:  shard.PaddedSize(op.Value.Len()),
		})
		return err == nil && got.undecided && got.value.Equal(op.Value), err
	})
	if timeoutErr != nil {
		return meta.Version{}, got.position, timeoutErr
	}
	if isDenial(err) {
		return meta.Version{}, got.position, err
	}
	if err != nil || got.pending || !got.value.Equal(op.Value) {
		return meta.Version{}, got.position, nil
	}
	inherited, err := sec.shards.InheritedLimits(ns)
	if err != nil || !compare.Unchanged(op, request.CurrentOf(got.version, inherited), got.value) {
		return meta.Version{}, got.position, nil
	}
	req.Withdraw()
	// Dishonest holders could hide a write, so the log has to confirm the version.
	f, err := sec.Head(ctx, s, path, dsv.ReadOptions{Consistency: dsv.Index})
	if err != nil && ctx.Err() != nil {
		return meta.Version{}, got.position, err
	}
	if err != nil || f.Version != got.version.PublicNumber() || f.ValidFrom != foundOf(path, got.version, time.Time{}).ValidFrom {
		return meta.Version{}, got.position, nil
	}
	return got.version, got.position, nil
}
