package request

import (
	"cmp"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// Results returns the results of a transaction's writes. If ns is set, they also name their secrets and the operation.
func Results(ns dsv.Namespace, st meta.TxStatus, tx dsv.TxID, position dsv.Position) []dsv.Written {
	out := make([]dsv.Written, len(st.Results))
	for i, r := range st.Results {
		out[i] = dsv.Written{
			Version:         meta.PublicNumberOf(r),
			Expires:         dsv.TimeOf(r.ExpiresUs),
			Due:             dsv.TimeOf(r.DueUs),
			Replaced:        replacedOf(r.Replaced),
			ValidFrom:       dsv.TimeOf(r.ValidFromUs),
			PreviousValidTo: dsv.TimeOf(r.ValidToUs),
			Unchanged:       r.Unchanged,
			Position:        position,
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
	return dsv.Replaced{JSON: r.GetJson(), Expires: dsv.TimeOf(r.GetExpiresUs()), Due: dsv.TimeOf(r.GetDueUs()), Moved: r.GetMoved()}
}

// Rejection returns the error for a rejected transaction. It names the operation that was
// refused.
func (w *Write) Rejection(s meta.TxStatus) error {
	e := &dsv.Error{Code: s.Code, Index: s.FailedOp}
	if s.FailedOp > 0 && s.FailedOp <= len(w.Ops) && !w.Ops[s.FailedOp-1].Key.IsZero() {
		e.Path = dsv.Path{NS: w.NS, Key: w.Ops[s.FailedOp-1].Key}.String()
	}
	if len(w.Ops) == 1 {
		e.Index = 0
	}
	switch s.Code {
	case dsv.CodeExists:
		e.Kind, e.Detail = dsv.KindConflict, "the secret exists"
		if len(w.Ops) == 1 && w.Ops[0].Kind == metapb.OpKind_SET_LIMITS {
			e.Detail = "the namespace has limits that no import has set"
		}
	case dsv.CodeTooManyUndeletes:
		e.Kind, e.Detail = dsv.KindConflict, "this version was deleted and undeleted 1000 times: write the value again: read it with ?version=N and create the secret with it"
	case dsv.CodeNotFound:
		e.Kind, e.Detail = dsv.KindNotFound, "the secret does not exist"
		if s.FailedOp > 0 && s.FailedOp <= len(w.Ops) && len(w.Ops[s.FailedOp-1].Versions) > 0 {
			e.Detail += ", or lacks one of these versions"
		}
	case dsv.CodeDestroyed:
		e.Kind, e.Detail = dsv.KindGone, "the version was destroyed"
	case dsv.CodeVersionMismatch:
		e.Kind, e.Detail = dsv.KindPrecondition, "the secret is not at the version that the request expects"
		if s.FailedOp > 0 && s.FailedOp <= len(w.Ops) && w.Ops[s.FailedOp-1].Options.GetIfUnchangedSince() != 0 {
			e.Detail = "the secret may have changed since it was read: read it again"
		}
	case dsv.CodeExpired:
		e.Kind, e.Detail = dsv.KindNotFound, "the secret has expired: put a new value, or undelete it"
	case dsv.CodeCASRequired:
		e.Kind, e.Detail = dsv.KindPrecondition, "the secret or its namespace requires check-and-set: say which version the write replaces"
	case dsv.CodeRevisionMismatch:
		e.Kind, e.Detail = dsv.KindPrecondition, "the metadata is not at the revision that the request expects"
	case dsv.CodeTooManyLabels:
		e.Kind, e.Detail = dsv.KindConflict, "the secret would have more than 64 labels: remove some"
	case dsv.CodeImporting:
		e.Kind, e.Detail = dsv.KindConflict, "the import of this secret is not complete: run it again, or purge the secret"
	case dsv.CodeLocked:
		e.Kind, e.Detail = dsv.KindDenied, "the label "+attachment.Label+" attaches this record to its secret, and only a purge removes it"
		e.Err = auth.ErrExplained
	case dsv.CodeDenied:
		e.Kind, e.Detail = dsv.KindDenied, "changing a limit on versions or a lock needs the destroy right"
	}
	return e
}

// MissingSecret returns the secret whose absence made the log reject w, if err is such a rejection.
func (w *Write) MissingSecret(err error) (dsv.Path, bool) {
	if dsv.CodeOf(err) != dsv.CodeNotFound {
		return dsv.Path{}, false
	}
	i := max(dsv.AsError(err).Index, 1) - 1
	if i >= len(w.Ops) || w.Ops[i].Key.IsZero() {
		return dsv.Path{}, false
	}
	return w.Path(i), true
}

// WithGone adds to a "not found" error what became of the secret, unless gone is empty.
func WithGone(notFound error, gone dsv.Gone, movedTo string) error {
	if gone == "" {
		return notFound
	}
	e := *dsv.AsError(notFound)
	e.Gone = gone
	e.MovedTo = movedTo
	if gone == dsv.GoneDestroyed {
		e.Detail += ": its last version was destroyed"
	} else {
		e.Detail += ": it " + gone.Phrase(movedTo)
	}
	return &e
}

// KeyState is what has become of the request under an idempotency key.
type KeyState uint8

// The states of an idempotency key.
const (
	KeyUndecided KeyState = iota // no outcome is known
	KeyRejected                  // the log has rejected the request, and stores that outcome under the key
	KeyCommitted                 // the request has taken effect
)

// KeyStateOf returns the state of the idempotency key under which a transaction is kept.
func KeyStateOf(st meta.TxStatus) KeyState {
	switch st.State {
	case meta.TxRejected:
		return KeyRejected
	case meta.TxCommitted:
		return KeyCommitted
	}
	return KeyUndecided
}

// UnknownOutcome returns the error of a transaction that may still take effect.
func UnknownOutcome(tx dsv.TxID) *dsv.Error {
	return &dsv.Error{
		Kind:      dsv.KindUnknownOutcome,
		Code:      dsv.CodeOutcomeUnknown,
		Operation: tx.String(),
		Detail:    "it is not known yet whether the write took effect; ask for this operation to find out",
	}
}

// WithOp adds the operation and its path to an error, unless the error has them already.
func WithOp(err error, op string, path string) error {
	if err == nil {
		return nil
	}
	e := *dsv.AsError(err)
	e.Op = cmp.Or(e.Op, op)
	e.Path = cmp.Or(e.Path, path)
	return &e
}

// ErrTimeout is the error of a request that has run out of time and has had no effect.
var ErrTimeout = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeNotReady,
	Detail:     "no answer in time",
	RetryAfter: time.Second,
}
