package coordinator

import (
	"context"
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

// Write makes one change to one secret. An update or put of the value that is
// current already, by a caller who may read it, changes nothing.
func (c *Coordinator) Write(ctx context.Context, s *Session, ns dsv.Namespace, op dsv.Op, m Meta) (dsv.Written, error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, err
	}
	if err := request.CheckPositions(c.rep.PartitionOf(ns), op); err != nil {
		return dsv.Written{}, err
	}
	req := c.request(s, ns, []dsv.Op{op}, m)
	if options := req.Ops[0].Options; options.GetMovedTo() != nil {
		to, err := c.findCopy(ctx, s, dsv.Path{NS: ns, Key: op.Key}, options)
		if err != nil {
			return dsv.Written{}, err
		}
		options.MovedTo = to
	}
	out, _, err := c.runWithRecords(ctx, s, req, []dsv.Op{op}, request.ComparisonOf(op, m))
	if err != nil || len(out) == 0 {
		return dsv.Written{}, request.WithOp(err, string(op.Kind), dsv.Path{NS: ns, Key: op.Key}.String())
	}
	return out[0], nil
}

// Batch does all operations or none, at one point in the order: either writes
// or gets. Values are not compared with the current ones.
func (c *Coordinator) Batch(
	ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta,
) (out dsv.BatchResult, err error) {
	if err := s.CheckBatch(ns, ops, m); err != nil {
		return dsv.BatchResult{}, err
	}
	if err := request.CheckPositions(c.rep.PartitionOf(ns), ops...); err != nil {
		return dsv.BatchResult{}, err
	}
	if ops[0].Kind == dsv.OpGet {
		out, err = c.batchGet(ctx, s, ns, ops)
	} else {
		out.Written, out.Position, err = c.runWithRecords(ctx, s, c.request(s, ns, ops, m), ops, request.CompareNothing)
	}
	return out, request.WithOp(err, "batch", ns.String())
}

func (c *Coordinator) request(s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) *txn.Request {
	if c.rep.ConfigOf(c.rep.PartitionOf(ns)).Level < meta.ChecksLevel {
		m.Preconditions = nil
	}
	return &txn.Request{Write: request.NewWrite(s.author(), ns, ops, m), Proof: s.proof(0), Sent: new(sync.WaitGroup)}
}

// run is transact with its records in the audit log.
func (c *Coordinator) run(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) ([]dsv.Written, dsv.Position, error) {
	written, position, err := c.transact(ctx, s, req, compare)
	s.recordWrites(req, written, err)
	return written, position, err
}

// transact runs a transaction, unless its idempotency key is answered already. With compare, an update to the
// value that the secret has writes nothing, except for the answer that an idempotency key keeps.
//
// A request with preconditions never gets the answer of an earlier try, because it may have read older
// versions than that try did. It gets request.ErrReused, and its caller reads again.
func (c *Coordinator) transact(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) (_ []dsv.Written, _ dsv.Position, err error) {
	defer func() { err = whereabouts{c.rep, s}.explainRejection(&req.Write, err) }()
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	first, known, err := c.cfg.Runner.Answered(&req.Write)
	if err != nil {
		return nil, dsv.Position{}, err
	}
	if known && len(req.Checks) == 0 {
		return c.repeat(ctx, s, req, first)
	}
	if err := req.CheckExpiries(); err != nil {
		return nil, dsv.Position{}, err
	}
	todo := req
	if compare != request.CompareNothing {
		if err := c.cfg.Runner.Admit(req); err != nil { // Refuse early: the read can take long.
			return nil, dsv.Position{}, err
		}
		c.cfg.Runner.Announce(req)
		defer req.Withdraw()
		same, pos, err := c.unchanged(ctx, s, req, compare)
		switch {
		case err != nil:
			return nil, pos, err
		case same.Number == 0:
		case !req.NeedsLog():
			return req.LeftOut(same.Public(), pos), pos, nil
		default:
			keep := *req
			keep.Write = req.Keeping(same.Number)
			todo = &keep
		}
	}
	release, err := acquireTransit(ctx, &c.writes, s, c.transitSize(todo))
	if err != nil {
		return nil, dsv.Position{}, err
	}
	defer func() { release() }() // A decided write must not wait for its last holder, which may be down.
	res, err := c.cfg.Runner.Run(ctx, todo)
	if err == nil && hook.FailPoint(hook.AfterDecision) {
		err = hook.ErrDropped
	}
	if err != nil && (ctx.Err() != nil || dsv.AsError(err).Phase == dsv.PhaseWriting) {
		release = afterSending(todo.Sent, release)
	}
	switch {
	case err != nil:
		return nil, dsv.Position{}, err
	case res.Status.State == meta.TxCommitted:
		return c.written(req, res.Status, res.Tx, res.Position), res.Position, nil
	case res.Status.Code == dsv.CodeIdempotencyReuse, len(req.Checks) > 0:
		return nil, dsv.Position{}, request.ErrReused
	}
	return c.repeat(ctx, s, req, res.Status.DuplicateOf)
}

// transitSize estimates the bytes that a request sends to each holder, up to maxTransit.
func (c *Coordinator) transitSize(req *txn.Request) int64 {
	size := int64(0)
	for _, op := range req.Ops {
		size += int64(op.Value.Len()*3/2/c.rep.Quorum().K) + 1<<10 // Padding adds up to a half.
	}
	return min(size, maxTransit)
}

// afterSending defers release until the shards of an abandoned write have left this node, without blocking.
func afterSending(sent *sync.WaitGroup, release func()) func() {
	return func() {
		go func() {
			sent.Wait()
			release()
		}()
	}
}

// unchanged returns the version whose value an update would write again, the zero one if the newest one has
// another value. It is a strict read before the write begins, so that nothing is stored for an
// update that changes nothing. Only a caller who may read the value is told. A value that cannot
// be read in time, or is not of the version that if_version names, counts as different: the log
// then decides. So does one with another write pending, which may come much later (see replica.ErrOverdue).
// request.ReadToCompare says what is in time.
func (c *Coordinator) unchanged(
	ctx context.Context, s *Session, req *txn.Request, compare request.Comparison,
) (meta.Version, dsv.Position, error) {
	ns, op := req.NS, req.Ops[0]
	path := dsv.Path{NS: ns, Key: op.Key}
	if !s.Can(OnSecret(auth.Read, path)) {
		return meta.Version{}, dsv.Position{}, nil
	}
	trims := func() bool {
		trims, _ := replica.Read(c.rep, func(tx store.Txn) (bool, error) { return meta.WritesTrim(tx, c.rep.Partitions(), path) })
		return trims // A store that cannot be read fails the write itself.
	}
	var got result
	var err error
	defer func() { got.value.Wipe() }()
	late := request.ReadToCompare(ctx, trims, func(ctx context.Context) (bool, error) {
		got.value.Wipe()
		got, err = c.read(ctx, &query{
			path:     path,
			by:       s,
			verb:     auth.Read,
			lookup:   c.version(s, path, dsv.ReadOptions{}),
			value:    true,
			purpose:  dsv.AuditCompare,
			onlySize: shard.PaddedSize(op.Value.Len()),
		})
		return err == nil && got.undecided && got.value.Equal(op.Value), err
	})
	if late != nil {
		return meta.Version{}, got.position, late
	}
	if isDenial(err) {
		return meta.Version{}, got.position, err
	}
	if err != nil || got.pending || !got.value.Equal(op.Value) {
		return meta.Version{}, got.position, nil
	}
	inherited, err := c.rep.Shards().InheritedLimits(ns)
	if err != nil || !compare.Unchanged(op, request.CurrentOf(got.version, inherited), got.value) {
		return meta.Version{}, got.position, nil
	}
	req.Withdraw()
	// Dishonest holders could hide a write, so the log has to confirm the version.
	f, err := c.Head(ctx, s, path, dsv.ReadOptions{Consistency: dsv.Index})
	if err != nil && ctx.Err() != nil {
		return meta.Version{}, got.position, err
	}
	if err != nil || f.Version != got.version.Public() || f.ValidFrom != found(path, got.version, time.Time{}).ValidFrom {
		return meta.Version{}, got.position, nil
	}
	return got.version, got.position, nil
}
