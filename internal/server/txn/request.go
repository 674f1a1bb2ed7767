package txn

import (
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/server/peer"
)

// Op is one operation of a transaction.
type Op struct {
	Kind      metapb.OpKind
	Key       dsv.Key
	Value     dsv.Secret
	IfVersion *uint64
	All       bool
	Versions  []uint64
	Version   uint64        // KEEP: the version
	Asked     metapb.OpKind // KEEP: what the caller asked for
	Options   *metapb.OpOptions
}

// Request is one transaction in one namespace. All its operations take effect or none.
type Request struct {
	NS             dsv.Namespace
	Ops            []Op
	Checks         []*metapb.Check // secrets that were read, and must be as they were
	Caller         string
	CallerName     string // of a caller who has logged in
	Proof          peer.Proof
	RequestID      string
	IdempotencyKey string
	RequestedAt    time.Time
	Sent           *sync.WaitGroup // after Run, it counts the stages that still take room on links
}

// Result of a transaction that committed, or that repeats an earlier one.
type Result struct {
	Tx       dsv.TxID      // of this attempt
	Status   meta.TxStatus // its DuplicateOf is the earlier transaction with this idempotency key
	Position dsv.Position
}

// Rejection returns the error for a rejected transaction. It names the operation that was
// refused.
func Rejection(s meta.TxStatus, req *Request) error {
	e := &dsv.Error{Code: s.Code, Index: s.FailedOp}
	if s.FailedOp > 0 && s.FailedOp <= len(req.Ops) && !req.Ops[s.FailedOp-1].Key.IsZero() {
		e.Path = dsv.Path{NS: req.NS, Key: req.Ops[s.FailedOp-1].Key}.String()
	}
	if len(req.Ops) == 1 {
		e.Index = 0
	}
	switch s.Code {
	case dsv.CodeExists:
		e.Kind, e.Detail = dsv.KindConflict, "the secret exists"
	case dsv.CodeTooManyUndeletes:
		e.Kind, e.Detail = dsv.KindConflict, "this version was deleted and undeleted 1000 times: write the value again: read it with ?version=N and create the secret with it"
	case dsv.CodeNotFound:
		e.Kind, e.Detail = dsv.KindNotFound, "the secret does not exist"
		if s.FailedOp > 0 && s.FailedOp <= len(req.Ops) && len(req.Ops[s.FailedOp-1].Versions) > 0 {
			e.Detail += ", or lacks one of these versions"
		}
	case dsv.CodeDestroyed:
		e.Kind, e.Detail = dsv.KindGone, "the version was destroyed"
	case dsv.CodeVersionMismatch:
		e.Kind, e.Detail = dsv.KindPrecondition, "the secret has another version than the request expects"
		if s.FailedOp > 0 && s.FailedOp <= len(req.Ops) && req.Ops[s.FailedOp-1].Options.GetIfUnchangedSince() != 0 {
			e.Detail = "the secret may have changed since it was read: read it again"
		}
	case dsv.CodeExpired:
		e.Kind, e.Detail = dsv.KindNotFound, "the secret has expired: put a new value, or undelete it"
	case dsv.CodeCASRequired:
		e.Kind, e.Detail = dsv.KindPrecondition, "the secret or its namespace requires check-and-set: say which version the write replaces"
	case dsv.CodeRevisionMismatch:
		e.Kind, e.Detail = dsv.KindPrecondition, "the metadata have another revision than the request expects"
	case dsv.CodeTooManyLabels:
		e.Kind, e.Detail = dsv.KindConflict, "the secret would have more than 64 labels: remove some"
	case dsv.CodeImporting:
		e.Kind, e.Detail = dsv.KindConflict, "the import of this secret is not complete: run it again, or purge the secret"
	case dsv.CodeDenied:
		e.Kind, e.Detail = dsv.KindDenied, "a limit on versions destroys, so changing it needs the right destroy"
	}
	return e
}
