package gateway

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// remove is transact for operations that purge or destroy. Only these have to do with moves and rotation records.
func (sec *Secrets) remove(ctx context.Context, s *Session, req *txn.Request, ops []dsv.Op) (dsv.BatchResult, error) {
	if ops[0].MovedTo != "" { // Then all of them are moves.
		var moves []move
		for i, op := range req.Ops {
			moves = append(moves, move{req.Path(i), op.Options})
		}
		copies, err := sec.findCopies(ctx, s, moves...)
		if err != nil {
			return dsv.BatchResult{}, err
		}
		for i, to := range copies {
			req.Ops[i].Options.MovedTo = to
		}
	}
	audited := false
	result, err := request.Remove(ctx, remover{sec, s, req.RequestID}, req.NS, ops, func() (dsv.BatchResult, error) {
		audited = true
		return sec.transact(ctx, s, req)
	})
	if !audited {
		s.auditWrites(req, nil, err)
	}
	return result, err
}

// checkRemove returns the error with which remove would refuse ops for the sake of a rotation record.
func (sec *Secrets) checkRemove(ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op) error {
	return request.CheckRemove(ctx, remover{secrets: sec, session: s}, ns, ops)
}

var removals = map[metapb.OpKind]dsv.OpKind{metapb.OpKind_PURGE: dsv.OpPurge, metapb.OpKind_DESTROY: dsv.OpDestroy}

// checkEndToEndRemove refuses an end-to-end client's write if it would leave a password in a rotation record. The client
// purges the record itself, but cannot know of one that its token may not see.
func (sec *Secrets) checkEndToEndRemove(ctx context.Context, s *Session, p *meta.Prepare) error {
	var ops []dsv.Op
	for i, op := range p.Msg.GetOps() {
		if kind, removes := removals[op.GetKind()]; removes && op.GetOptions().GetMovedTo() == nil {
			ops = append(ops, dsv.Op{Kind: kind, Key: p.Keys[i], SyncMark: op.GetOptions().GetSyncMark()})
		}
	}
	return refusalOfPrepare(sec.checkRemove(ctx, s, p.NS, ops))
}

// refusalOfPrepare keeps a refusal of a PREPARE from being a conflict, which a client takes for one of its transaction
// id, so that it tries again.
func refusalOfPrepare(err error) error {
	if dsv.KindOf(err) == dsv.KindConflict {
		return dsv.E(dsv.KindUnprocessable, dsv.CodeOf(err), dsv.AsError(err).Detail)
	}
	return err
}

// remover is a gateway's [request.Remover]. It sees the labels of every secret, whatever the caller's rights.
type remover struct {
	secrets   *Secrets
	session   *Session
	requestID string
}

func (r remover) Describe(_ context.Context, path dsv.Path) (request.Description, error) {
	p := r.secrets.partitions.PartitionOf(path.NS)
	return replica.Read(r.secrets.db, func(tx store.Txn) (request.Description, error) {
		row, _, err := meta.LookupSecret(tx, p, path)
		if err != nil {
			return request.Description{}, err
		}
		labels, err := meta.LookupLabels(tx, p, path)
		return request.Description{Exists: meta.Exists(row), Labels: labels}, err
	})
}

func (r remover) CheckPurge(_ context.Context, path dsv.Path) error {
	if err := r.session.Authorize(OnSecret(auth.Destroy, path)); err != nil {
		return err
	}
	if r.session.Caller.EndToEnd && !r.session.Can(OnSecret(auth.List, path)) && !r.session.Can(OnSecret(auth.History, path)) {
		return request.ErrHiddenRecord
	}
	return r.secrets.db.CheckUnlocked(path.NS)
}

// Purge goes on even if the caller has disconnected.
func (r remover) Purge(ctx context.Context, path dsv.Path) error {
	op := dsv.Op{Kind: dsv.OpPurge, Key: path.Key}
	_, err := r.secrets.Write(context.WithoutCancel(ctx), r.session, path.NS, op, Meta{RequestID: r.requestID})
	return err
}
