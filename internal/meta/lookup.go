package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// TxState is the state of a transaction. It is the same on all nodes that have applied the same records.
type TxState uint8

// The states. Committed, Rejected and Expired are final. Up to TxRejected the numbers are
// those of metapb.TxState.
const (
	TxNone      TxState = iota // undecided: a COMMIT may still come
	TxCommitted                // took effect
	TxRejected                 // refused: TxStatus.Code says why
	TxExpired                  // no COMMIT came in time; none can count any more
	TxForgotten                // the outcome is no longer kept; it may have taken effect
)

func (s TxState) String() string {
	return [...]string{"none", dsv.Committed, dsv.Rejected, dsv.Expired, "forgotten", "unknown"}[min(s, TxForgotten+1)]
}

// Final reports whether the outcome is known and can change no more.
func (s TxState) Final() bool { return s >= TxCommitted && s <= TxExpired }

// TxStatus is the state of a transaction and, once it is decided, its outcome.
type TxStatus struct {
	State         TxState
	Code          dsv.Code           // rejected: why
	FailedOp      int                // rejected by an operation's precondition: its 1-based number
	DuplicateOf   dsv.TxID           // rejected for its idempotency key: the transaction that has it
	Results       []*metapb.OpResult // committed: one per operation. The version of a DESTROY is the highest named
	DecidedOffset int64              // of the record that decided it; 0 if none did
	Caller        string             // "" if no record decided it
	Namespace     string             // likewise
	Shapes        []*metapb.OpShape  // a kept outcome under an idempotency key: the request's shape
}

// LookupTx returns the status of a transaction as of the applied records of its partition. A transaction that no record
// has decided is TxNone until E > T0 + 10 s, and then TxExpired. Every transaction is TxForgotten once E > T0 + 24 h.
func LookupTx(tx store.Txn, id dsv.TxID) (TxStatus, error) {
	head, _, err := get[metapb.HeadRow](tx, headKey(id.Partition))
	if err != nil {
		return TxStatus{}, err
	}
	if forgotten(head.GetEUs(), id.T0) {
		return TxStatus{State: TxForgotten}, nil
	}
	key := txKey(id)
	row, old, err := get[metapb.TxRow](tx, key)
	if err != nil {
		return TxStatus{}, err
	}
	if old == nil {
		if id.T0 < head.GetEUs()-MaxSkew {
			return TxStatus{State: TxExpired}, nil
		}
		return TxStatus{}, nil
	}
	return statusOf(key, row)
}

func statusOf(key []byte, row *metapb.TxRow) (s TxStatus, err error) {
	s = TxStatus{
		State: TxState(row.GetState()), Code: dsv.Code(row.GetCode()), FailedOp: int(row.GetFailedOp()),
		DecidedOffset: row.GetDecidedOffset(), Caller: row.GetCaller(), Results: row.GetResults(), Shapes: row.GetShapes(),
		Namespace: row.GetNamespace(),
	}
	if s.State != TxCommitted && s.State != TxRejected {
		return s, corrupt(key, "no state")
	}
	if dup := row.GetDuplicateOf(); len(dup) > 0 {
		if s.DuplicateOf, err = dsv.TxIDFromBytes(dup); err != nil {
			return s, corrupt(key, err)
		}
	}
	for _, r := range s.Results {
		if _, err := dsv.ParseKey(r.GetKey()); err != nil && HasKey(r.GetKind()) {
			return s, corrupt(key, err)
		}
	}
	return s, nil
}

// LookupIdempotencyKey returns the transaction whose outcome is stored under an idempotency key, or false if there is
// none.
func LookupIdempotencyKey(tx store.Txn, p dsv.Partition, ns dsv.Namespace, caller, key string) (dsv.TxID, bool, error) {
	h, err := ReadHead(tx, p)
	if err != nil {
		return dsv.TxID{}, false, err
	}
	id, row, err := lookupOutcome(tx, p, h.E, ns.String(), caller, key)
	return id, row != nil && err == nil, err
}

// lookupOutcome returns the outcome that is stored under an idempotency key when the clock E shows e, or nil.
func lookupOutcome(tx store.Txn, p dsv.Partition, e int64, ns, caller, key string) (dsv.TxID, *metapb.TxRow, error) {
	ik := idemKey(p, ns, caller, key)
	b, err := store.Value(tx, ik)
	if err != nil || b == nil {
		return dsv.TxID{}, nil, err
	}
	id, err := dsv.TxIDFromBytes(b)
	if err != nil {
		return id, nil, corrupt(ik, err)
	}
	if forgotten(e, id.T0) {
		return id, nil, nil
	}
	row, b, err := get[metapb.TxRow](tx, txKey(id))
	if err == nil && b == nil {
		err = corrupt(txKey(id), "missing")
	}
	return id, row, err
}
