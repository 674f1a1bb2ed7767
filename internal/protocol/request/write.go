package request

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Meta has the request's parameters that apply to a write as a whole. It is unrelated to package meta, and to the
// metadata of a secret.
type Meta struct {
	RequestID      string
	IdempotencyKey string    // "" = none
	RequestedAt    time.Time // stored with the version; has no effect on the outcome

	// Preconditions are about other secrets of the namespace. The write takes effect only if all still hold.
	Preconditions []Precondition

	// KeepSame leaves a current version with the same value as it is, even if a limit would renew its expiry.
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

// Op is one operation of a transaction.
type Op struct {
	Kind          metapb.OpKind
	Key           dsv.Key
	Value         dsv.Secret
	IfVersion     *uint64
	All           bool
	Versions      []uint64
	Version       uint64        // for KEEP and RENEW: the version that stays
	RequestedKind metapb.OpKind // for KEEP and RENEW: the kind that the caller requested
	Options       *metapb.OpOptions
	Forced        bool // it makes a version even if its value is current already
	AlwaysForced  bool // its API forces every write, so Forced is not the caller's wish
	DueIsDefault  bool // its due date is that of a certificate in its value, and not the caller's
	NoExpiry      bool // as in dsv.Op
	InheritsDates bool // it makes a version of the value that is current already
}

// GivesDatesOrMetadata reports whether the caller has given the operation an expiry, a due date, labels or limits.
func (op Op) GivesDatesOrMetadata() bool {
	o := op.Options
	return op.NoExpiry || o.GetExpiresUs() != 0 || o.GetTtlS() != 0 || o.GetDueUs() != 0 && !op.DueIsDefault || o.GetMetadata() != nil
}

// Write is one transaction in one namespace. All its operations take effect or none.
type Write struct {
	NS             dsv.Namespace
	Ops            []Op
	Checks         []*metapb.Check // Meta.Preconditions: secrets that were read, and must be unchanged
	Caller         string
	CallerName     string // of a caller who has logged in
	RequestID      string
	IdempotencyKey string // as the log stores it: ScopedKey of the caller's
	RequestedAt    time.Time
	KeepSame       bool // as in Meta
}

// Author is the caller of a write.
type Author struct {
	ID    string
	Chain *auth.Chain // nil for a static token

	// MayDestroy reports whether the caller has the verb destroy on a secret, or without a key on all in and below a
	// namespace. It is called only for a change of max_versions or no_destroy.
	MayDestroy func(dsv.Path) bool
}

// NewWrite returns the transaction of checked operations. Every write of a value passes it, at a gateway or in an
// end-to-end client, so it also gives certificates their due dates.
func NewWrite(by Author, ns dsv.Namespace, ops []dsv.Op, m Meta) Write {
	if m.RequestedAt.IsZero() {
		m.RequestedAt = time.Now()
	}
	return Write{
		NS:  ns,
		Ops: lists.Map(ops, func(op dsv.Op) Op { return by.logOp(ns, op, m) }),
		Checks: lists.Map(m.Preconditions, func(p Precondition) *metapb.Check {
			return &metapb.Check{Key: p.Key.String(), Version: p.Version}
		}),
		Caller:         by.ID,
		CallerName:     by.Chain.LoginName(),
		RequestID:      m.RequestID,
		IdempotencyKey: ScopedKey(by.Chain, m.IdempotencyKey),
		RequestedAt:    m.RequestedAt,
		KeepSame:       m.KeepSame,
	}
}

// SetLimits returns the operation that changes the limits of a namespace.
func (a Author) SetLimits(ns dsv.Namespace, change dsv.LimitsChange) Op {
	metadata := a.logMetadata(dsv.Path{NS: ns}, dsv.MetadataChange{LimitsChange: change})
	return Op{Kind: metapb.OpKind_SET_LIMITS, Options: &metapb.OpOptions{Metadata: metadata, SyncMark: change.SyncMark}}
}

// SetInherits returns the operation that sets or removes the list of layers of a namespace.
func SetInherits(r dsv.InheritsRequest) Op {
	list := &metapb.Inherits{Layers: lists.Map(r.Inherits, dsv.Namespace.String), Removed: r.Remove}
	return Op{Kind: metapb.OpKind_SET_LIMITS, Options: &metapb.OpOptions{Metadata: &metapb.MetadataChange{Inherits: list}}}
}

// Path returns the path of an operation.
func (w *Write) Path(op int) dsv.Path { return dsv.Path{NS: w.NS, Key: w.Ops[op].Key} }

// ScopedKey returns the idempotency key under which the log stores a request's outcome. A child with fewer rights has
// its parent's caller id, and must neither learn of the parent's keys nor use them up.
func ScopedKey(chain *auth.Chain, given string) string {
	narrowings := chain.Narrowings()
	if given == "" || len(narrowings) == 0 {
		return given
	}
	scope := sha256.Sum256(narrowings)
	sum := sha256.Sum256(slices.Concat(scope[:], []byte(given)))
	return hex.EncodeToString(sum[:])
}

// WriteOf returns the namespace and the operations that the author of a PREPARE has asked for, without values.
func WriteOf(p *meta.Prepare) Write {
	w := Write{NS: p.NS}
	for i, op := range p.Msg.GetOps() {
		w.Ops = append(w.Ops, Op{
			Kind:      cmp.Or(op.GetRequestedKind(), op.GetKind()),
			Key:       p.Keys[i],
			IfVersion: op.IfVersion,
			All:       op.GetAll(),
			Versions:  op.GetVersions(),
			Options:   op.GetOptions(),
		})
	}
	return w
}
