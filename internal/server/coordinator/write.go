package coordinator

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/server/txn"
	"github.com/dsvault/dsv/internal/shard"
)

// Meta goes with every write.
type Meta struct {
	RequestID      string
	IdempotencyKey string    // "" = none
	RequestedAt    time.Time // kept beside the version; decides nothing

	// Preconditions are about other secrets of the namespace. The write takes effect only if all still hold.
	// They are ignored while the log has records of level 1.
	Preconditions []Precondition

	// KeepSame leaves a current version with the same value as it is, even if it has or would get an expiry.
	KeepSame bool
}

// Precondition says which version of a secret is live. Version 0 says that none is.
type Precondition struct {
	Key     dsv.Key
	Version uint64
}

// Validate refuses a malformed idempotency key.
func (m Meta) Validate() error {
	bad := func(r rune) bool { return r < ' ' || r > '~' }
	if len(m.IdempotencyKey) > dsv.MaxIdempotency || strings.ContainsFunc(m.IdempotencyKey, bad) {
		return dsv.Invalid("Idempotency-Key", "must be 1 to 128 printable ASCII characters")
	}
	return nil
}

// Write makes one change to one secret. An update or put of the value that is
// current already, by a caller who may read it, changes nothing.
func (c *Coordinator) Write(ctx context.Context, s *Session, ns dsv.Namespace, op dsv.Op, m Meta) (dsv.Written, error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, err
	}
	if err := c.checkPositions(ns, op); err != nil {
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
	out, _, err := c.run(ctx, s, req, comparisonOf(op, m))
	if err != nil || len(out) == 0 {
		return dsv.Written{}, withOp(err, string(op.Kind), dsv.Path{NS: ns, Key: op.Key}.String())
	}
	return out[0], nil
}

// comparison says what must be as it is for an update or put to be left out as unchanged.
type comparison uint8

const (
	compareNothing comparison = iota // it is never left out
	compareValue
	compareVersion // the value, its mark and a due date that is given, and nothing expires
)

func comparisonOf(op dsv.Op, m Meta) comparison {
	for _, field := range optionsOf(op) {
		if field.forces && !(field.keptSame && m.KeepSame) {
			return compareNothing
		}
	}
	if m.KeepSame {
		return compareValue
	}
	return compareVersion
}

// Batch does all operations or none, at one point in the order: either writes
// or gets. Values are not compared with the current ones.
func (c *Coordinator) Batch(
	ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta,
) (out dsv.BatchResult, err error) {
	if err := s.CheckBatch(ns, ops, m); err != nil {
		return dsv.BatchResult{}, err
	}
	if err := c.checkPositions(ns, ops...); err != nil {
		return dsv.BatchResult{}, err
	}
	if slices.ContainsFunc(ops, func(op dsv.Op) bool { return op.MovedTo != "" }) {
		return dsv.BatchResult{}, dsv.Invalid("moved_to", "is not for a batch: purge each secret by itself")
	}
	if ops[0].Kind == dsv.OpGet {
		out, err = c.batchGet(ctx, s, ns, ops)
	} else {
		out.Written, out.Position, err = c.run(ctx, s, c.request(s, ns, ops, m), compareNothing)
	}
	return out, withOp(err, "batch", ns.String())
}

func (c *Coordinator) request(s *Session, ns dsv.Namespace, ops []dsv.Op, m Meta) *txn.Request {
	if m.RequestedAt.IsZero() {
		m.RequestedAt = time.Now()
	}
	list := lists.Map(ops, func(op dsv.Op) txn.Op { return s.logOp(ns, op) })
	var checks []*metapb.Check
	if len(m.Preconditions) > 0 && c.rep.ConfigOf(c.rep.PartitionOf(ns)).Level >= meta.ChecksLevel {
		checks = lists.Map(m.Preconditions, func(p Precondition) *metapb.Check {
			return &metapb.Check{Key: p.Key.String(), Version: p.Version}
		})
	}
	return &txn.Request{
		NS:             ns,
		Ops:            list,
		Checks:         checks,
		Caller:         s.Caller.ID,
		CallerName:     s.Signer.Chain.LoginName(),
		Proof:          s.proof(0),
		RequestID:      m.RequestID,
		IdempotencyKey: s.idempotencyKey(m.IdempotencyKey),
		RequestedAt:    m.RequestedAt,
		Sent:           new(sync.WaitGroup),
	}
}

// run runs a transaction, unless its idempotency key is answered already. With compare, an update to the
// value that the secret has writes nothing, except for the answer that an idempotency key keeps.
//
// A request with preconditions never gets the answer of an earlier try, because it may have read older
// versions than that try did. It gets errReused, and its caller reads again.
func (c *Coordinator) run(
	ctx context.Context, s *Session, req *txn.Request, compare comparison,
) (written []dsv.Written, _ dsv.Position, err error) {
	defer func() { s.recordWrites(req, written, err) }()
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	first, known, err := c.answered(req)
	if err != nil {
		return nil, dsv.Position{}, err
	}
	if known && len(req.Checks) == 0 {
		return c.repeat(ctx, s, req, first)
	}
	if err := checkExpiries(req); err != nil {
		return nil, dsv.Position{}, err
	}
	todo := req
	op := req.Ops[0]
	if compare != compareNothing && (op.Kind == metapb.OpKind_UPDATE || op.Kind == metapb.OpKind_PUT) {
		if err := c.cfg.Runner.Admit(req); err != nil { // Refuse early: the read can take long.
			return nil, dsv.Position{}, err
		}
		same, pos, err := c.unchanged(ctx, s, req.NS, op)
		switch {
		case err != nil:
			return nil, pos, err
		case same.Number == 0, compare == compareVersion && !c.sameOptions(same, op):
		case req.IdempotencyKey == "":
			return []dsv.Written{{
				Namespace: req.NS.String(),
				Key:       op.Key.String(),
				Version:   same.Public(),
				Unchanged: true,
				Position:  pos,
			}}, pos, nil
		default:
			keep := *req
			keep.Ops = []txn.Op{{
				Kind:      metapb.OpKind_KEEP,
				Asked:     op.Kind,
				Key:       op.Key,
				IfVersion: op.IfVersion,
				Version:   same.Number,
				Options:   op.Options,
			}}
			todo = &keep
		}
	}
	release, err := acquireTransit(ctx, &c.writes, s, c.transitSize(todo))
	if err != nil {
		return nil, dsv.Position{}, err
	}
	defer func() { release() }() // A decided write must not wait for its last holder, which may be down.
	res, err := c.cfg.Runner.Run(ctx, todo)
	if err != nil && (ctx.Err() != nil || dsv.AsError(err).Phase == dsv.PhaseWriting) {
		release = afterSending(todo.Sent, release)
	}
	switch {
	case err != nil:
		return nil, dsv.Position{}, err
	case res.Status.State == meta.TxCommitted:
		return c.written(req, res.Status, res.Tx, res.Position), res.Position, nil
	case res.Status.Code == dsv.CodeIdempotencyReuse, len(req.Checks) > 0:
		return nil, dsv.Position{}, errReused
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

// results are the answers of a transaction's writes. With a namespace they
// name their secrets and the operation.
func results(ns dsv.Namespace, st meta.TxStatus, tx dsv.TxID, pos dsv.Position) []dsv.Written {
	out := make([]dsv.Written, len(st.Results))
	for i, r := range st.Results {
		out[i] = dsv.Written{
			Version:         meta.PublicOf(r),
			Expires:         dsv.TimeOf(r.ExpiresUs),
			Due:             dsv.TimeOf(r.DueUs),
			Replaced:        replacedOf(r.Replaced),
			ValidFrom:       dsv.TimeOf(r.ValidFromUs),
			PreviousValidTo: dsv.TimeOf(r.ValidToUs),
			Unchanged:       r.Unchanged,
			Position:        pos,
		}
		if !ns.IsZero() {
			out[i].Namespace = ns.String()
			out[i].Key = r.Key
			out[i].Operation = tx.String()
		}
	}
	return out
}

func replacedOf(r *metapb.Replaced) dsv.Replaced {
	return dsv.Replaced{JSON: r.GetJson(), Expires: dsv.TimeOf(r.GetExpiresUs()), Due: dsv.TimeOf(r.GetDueUs())}
}

// compareTimeout bounds a read whose value is only compared.
const compareTimeout = 500 * time.Millisecond

// unchanged returns the version whose value an update would write again, the zero one if the newest one has
// another value. It is a strict read before the write begins, so that nothing is stored for an
// update that changes nothing. Only a caller who may read the value is told. A value that cannot
// be read in time, or is not of the version that if_version names, counts as different: the log
// then decides. So does one with another write pending, which may come much later (see replica.ErrOverdue).
func (c *Coordinator) unchanged(
	ctx context.Context, s *Session, ns dsv.Namespace, op txn.Op,
) (meta.Version, dsv.Position, error) {
	path := dsv.Path{NS: ns, Key: op.Key}
	if !s.Can(OnSecret(auth.Read, path)) {
		return meta.Version{}, dsv.Position{}, nil
	}
	short, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	got, err := c.read(short, &query{
		path:     path,
		by:       s,
		verb:     auth.Read,
		lookup:   c.version(path, dsv.ReadOptions{}),
		value:    true,
		purpose:  dsv.AuditCompare,
		onlySize: shard.PaddedSize(op.Value.Len()),
	})
	defer got.value.Wipe()
	if isDenial(err) {
		return meta.Version{}, got.position, err
	}
	certain := err == nil && !got.pending && got.value.Reveal() != nil
	conditionHolds := op.IfVersion == nil || *op.IfVersion == got.version.Public()
	if !certain || !conditionHolds || !got.value.Equal(op.Value) {
		return meta.Version{}, got.position, nil
	}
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

// sameOptions reports whether the log would accept a write and make a version like v of it.
func (c *Coordinator) sameOptions(v meta.Version, op txn.Op) bool {
	inherited, err := c.rep.Shards().InheritedLimits(v.Path.NS)
	limits := meta.CombineLimits(v.Limits, inherited)
	expires := v.Expires != 0 || limits.GetTtlS() != 0
	refused := limits.GetCasRequired() && op.IfVersion == nil
	due := op.Options.GetDueUs()
	sameDue := due == 0 || due == v.Due // The same value is no younger, so its due date stays.
	return err == nil && !expires && !refused && sameDue && v.JSON == op.Options.GetJson()
}
