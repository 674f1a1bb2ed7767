package audit

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// MaxElements bounds the repeated fields of a request or a response.
	MaxElements = 100_000
	// maxResponseBytes is the size at which a response takes no further segment or record.
	maxResponseBytes = 2 << 20
	// scanTimeLimit is how long a node scans before it responds with what it has, and says where to resume.
	scanTimeLimit = time.Second
)

var errNoChain = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node cannot open its audit log")

// ErrNoCopy is the error for a query about a copy that the node has deleted since it listed it.
var ErrNoCopy = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "this node has no copy of that chain")

// Serve answers a query about the audit records that this node has, for a caller who may see those in scope.
func (l *Log) Serve(ctx context.Context, cluster Cluster, scope Scope, q *auditpb.Request) (*auditpb.Response, error) {
	// A check is answered with counts and with hashes of encrypted records, so a member needs no caller for its own.
	isCheck := q.GetCheck() != nil || q.GetWitnessed() != nil
	needsCaller := !isCheck && q.GetOwnHead() == nil && q.GetInventory() == nil && q.GetPart() == nil
	if needsCaller && len(scope.trees) == 0 {
		return nil, auth.ErrDenied
	}
	if l == nil || l.writer.chain.Load() == nil {
		return nil, errNoChain
	}
	switch {
	case q.GetInventory() != nil:
		return l.inventory(cluster, q.GetInventory()), nil
	case q.GetPart() != nil:
		return l.receivePart(ctx, cluster, q.GetPart())
	}
	needsDisk := q.GetOwnHead() != nil || q.GetExport() != nil && q.Copy == nil
	if needsDisk && l.writer.err() == nil {
		l.writer.awaitSync() // If the disk is slow, the response covers fewer records.
	}

	a, err := l.responderFor(ctx, scope, q)
	if err != nil {
		return nil, err
	}
	switch q := q.Question.(type) {
	case *auditpb.Request_Newest:
		a.newest(q.Newest)
	case *auditpb.Request_Related:
		a.related(q.Related)
	case *auditpb.Request_Sum:
		a.sum(q.Sum)
	case *auditpb.Request_Logins:
		a.logins(q.Logins)
	case *auditpb.Request_Uses:
		a.uses(q.Uses)
	case *auditpb.Request_Export:
		err = a.export(q.Export)
	case *auditpb.Request_Check:
		a.check(q.Check)
	case *auditpb.Request_Witnessed:
		a.Heads, err = l.collectHeads(ctx, cluster)
	case *auditpb.Request_OwnHead:
		if a.durable.Sequence > 0 {
			a.Heads = append(a.Heads, l.sign(a.durable))
		}
	default:
		err = dsv.Invalid("question", "is not one this node knows")
	}
	if err != nil {
		return nil, err
	}
	return a.Response, ctx.Err()
}

// responder builds one response, from the records that the chain had when the query began.
type responder struct {
	*auditpb.Response
	ctx      context.Context
	log      *Log
	scope    Scope
	node     dsv.NodeID                                // the node that wrote the records
	pending  func(func(window) bool) []*auditpb.Record // returns the counts of repetitions that are not in the chain yet
	chain    *chain.Chain
	durable  chain.Head
	segments []chain.Segment
	began    time.Time
	bytes    int // of Records
}

// responderFor returns the responder for the chain that a request is about.
func (l *Log) responderFor(ctx context.Context, scope Scope, q *auditpb.Request) (*responder, error) {
	if q.Copy != nil {
		stored := l.copies.get(NameOf(q.Copy))
		if stored == nil || q.GetOwnHead() != nil {
			return nil, ErrNoCopy
		}
		return l.newResponder(ctx, scope, stored.name.Node, stored.chain), nil
	}
	pending := l.folds.pending
	// These tell of the last occurrence, so no count may slip into the chain unseen.
	if q.GetSum() != nil || q.GetLogins() != nil || q.GetUses() != nil {
		select {
		case l.flushLock <- struct{}{}:
			defer func() { <-l.flushLock }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if !q.GetSum().GetOpenFolds() && !q.GetUses().GetOpenFolds() {
			counts := l.folds.pending(isMinute)
			pending = func(func(window) bool) []*auditpb.Record { return counts }
		}
	}
	a := l.newResponder(ctx, scope, l.cfg.Node, l.writer.chain.Load())
	a.pending = pending
	return a, nil
}

func (l *Log) newResponder(ctx context.Context, scope Scope, node dsv.NodeID, c *chain.Chain) *responder {
	a := &responder{ctx: ctx, log: l, scope: scope, node: node, chain: c, durable: c.Durable(), began: time.Now()}
	a.pending = func(func(window) bool) []*auditpb.Record { return nil }
	a.segments = c.Segments()
	a.Response = &auditpb.Response{Chain: a.segments[0].Chain[:], Since: c.Extent().Since}
	return a
}

// read calls each with the records of a segment that wanted selects, until each returns false. It notes any damage in
// the response, and also returns it as an error.
func (a *responder) read(s *chain.Segment, wanted func(uint64, chain.Tags) bool, each func(*auditpb.Record) bool) error {
	if err := a.ctx.Err(); err != nil {
		return err
	}
	err := a.chain.Read(*s, wanted, func(sequence uint64, record []byte) bool {
		r := &auditpb.Record{Sequence: sequence}
		return wire.Unmarshal(record, r, 0) != nil || each(r)
	})
	switch {
	case errors.Is(err, chain.ErrDropped):
		a.Since = max(a.Since, s.Newest)
	case err != nil:
		a.Damaged = true
	}
	return err
}

func (a *responder) add(r *auditpb.Record) {
	a.Records = append(a.Records, r)
	a.bytes += proto.Size(r)
}

func (a *responder) full() bool { return a.bytes > maxResponseBytes }

func (a *responder) outOfTime() bool { return time.Since(a.began) > scanTimeLimit }

func (a *responder) report(kind string, time int64, detail string) {
	a.Problems = append(a.Problems, &auditpb.Problem{Kind: kind, Time: time, Detail: sanitize(detail)})
}
