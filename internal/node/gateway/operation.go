package gateway

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

var errOutcomeForgotten = dsv.E(dsv.KindGone, dsv.CodeForgotten,
	"the operation is too old for its outcome to be known; it may have taken effect")

// Operation returns the outcome of a write. Only the write's caller and callers with the verb observe may ask; for
// anybody else it does not exist. If the write is undecided, this node first applies what is in the log, so "pending"
// means that it was undecided when the request arrived. The request itself appends nothing to the log, since anybody
// can ask about ids that never existed.
func (sec *Secrets) Operation(ctx context.Context, s *Session, t dsv.TxID) (dsv.Outcome, error) {
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if int(t.Partition) >= sec.partitions.Count() {
		return dsv.Outcome{}, dsv.Invalid("operation", "is not an operation id of this cluster")
	}
	if err := sec.health.CanRead(t.Partition); err != nil {
		return dsv.Outcome{}, err
	}
	st, err := sec.lookupTx(t)
	if err == nil && !st.State.Final() && st.State != meta.TxForgotten {
		if err = sec.waitLogEnd(ctx, t.Partition, nil); err == nil {
			st, err = sec.lookupTx(t)
		}
	}
	requested := t
	if err == nil && st.Code == meta.CodeDuplicate { // an earlier try under the same idempotency key was decided
		t = st.DuplicateOf
		st, err = sec.lookupTx(t)
		st.Code = cmp.Or(st.Code, meta.CodeDuplicate)
	}
	switch {
	case err != nil:
		return dsv.Outcome{}, request.WithOp(err, "operation", "")
	case st.State == meta.TxForgotten:
		return dsv.Outcome{}, errOutcomeForgotten
	case st.Caller != "" && !s.isOwnWrite(st) && s.Authorize(OnCluster()) != nil:
		return dsv.Outcome{}, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no operation of this caller has this id")
	}
	pos := dsv.Position{Partition: t.Partition, Offset: st.DecidedOffset}
	out := dsv.Outcome{
		Operation: requested.String(),
		State:     st.State.String(),
		Code:      st.Code,
		Position:  pos,
		Results:   request.Results(dsv.Namespace{}, st, t, pos),
	}
	if st.State == meta.TxNone {
		out.State = dsv.Pending
	} else if st.Code == meta.CodeOvertaken { // no effect, and no answer either
		out.State = dsv.Expired
		out.Code = ""
	}
	return out, nil
}

// isOwnWrite reports whether a write is the caller's. A child with fewer rights has its parent's id, so it must also be
// allowed to write in that namespace.
func (s *Session) isOwnWrite(st meta.TxStatus) bool {
	if st.Caller != s.Caller.ID {
		return false
	}
	const writes = auth.Create | auth.Update | auth.Delete | auth.Undelete | auth.Destroy | auth.Import
	ns, _ := dsv.ParseNamespace(st.Namespace) // The zero namespace allows nothing.
	return len(s.Signer.Chain.Narrowings()) == 0 || s.Can(AnyOnNamespace(writes, ns))
}

func (sec *Secrets) lookupTx(t dsv.TxID) (meta.TxStatus, error) {
	return replica.Read(sec.db, func(tx store.Txn) (meta.TxStatus, error) { return meta.LookupTx(tx, t) })
}
