package request

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Comparison says what must be equal for an update or put to be skipped as unchanged.
type Comparison uint8

// The comparisons.
const (
	CompareNothing Comparison = iota // the write is never skipped
	CompareValue
	CompareVersion // the value, its JSON mark, its expiry and any given due date are equal
)

// ComparisonOf returns the comparison of a single write.
func ComparisonOf(op dsv.Op, m Meta) Comparison {
	if op.Kind != dsv.OpUpdate && op.Kind != dsv.OpPut {
		return CompareNothing
	}
	for _, field := range optionsOf(op) {
		if field.forces {
			return CompareNothing
		}
	}
	if m.KeepSame {
		return CompareValue
	}
	return CompareVersion
}

// Current is the live version of a secret, as far as a comparison needs it.
type Current struct {
	Number, Public uint64 // as in meta.Version
	Expires, Due   int64
	JSON           bool
	Limits         *metapb.Limits // of the secret and its namespaces together
}

// CurrentOf converts a version. inherited are the limits that its secret gets from its namespaces.
func CurrentOf(v meta.Version, inherited *metapb.Limits) Current {
	return Current{
		Number:  v.Number,
		Public:  v.PublicNumber(),
		Expires: v.Expires,
		Due:     v.Due,
		JSON:    v.JSON,
		Limits:  meta.CombineLimits(v.Limits, inherited),
	}
}

// Unchanged reports whether the log would accept op, and the new version would be the same as v. value is the value of v.
func (c Comparison) Unchanged(op Op, v Current, value dsv.Secret) bool {
	conditionHolds := op.IfVersion == nil || *op.IfVersion == v.Public
	if c == CompareNothing || !conditionHolds || value.Reveal() == nil || !value.Equal(op.Value) {
		return false
	}
	refused := v.Limits.GetCasRequired() && op.IfVersion == nil
	due := op.Options.GetDueUs()
	sameDue := due == 0 || due == v.Due // Writing the same value does not renew it, so its due date stays.
	return c == CompareValue || v.hasExpiryOf(op, time.Now()) && !refused && sameDue && v.JSON == op.Options.GetJson()
}

// An update of the same value renews a secret that has a time to live. Where that would destroy an older version, it
// is left out if it gains less than maxRenewalGain and less than 1/renewalGainShare of that time.
const (
	maxRenewalGain   = time.Minute
	renewalGainShare = 100
)

// hasExpiryOf reports whether a version that op writes now would expire when v does.
func (v Current) hasExpiryOf(op Op, now time.Time) bool {
	ttl := time.Duration(v.Limits.GetTtlS()) * time.Second
	switch given := op.Options.GetExpiresUs(); {
	case given != 0 && (ttl == 0 || given <= now.Add(ttl).UnixMicro()):
		return v.Expires == given
	case ttl == 0:
		return v.Expires == 0
	}
	gain := now.Add(ttl).Sub(time.UnixMicro(v.Expires))
	return meta.Trims(v.Limits) && gain.Abs() < min(maxRenewalGain, ttl/renewalGainShare)
}

// NeedsLog reports whether the write must go to the log even if it is unchanged. Only the log stores the result under
// an idempotency key, and checks if_unchanged_since.
func (w *Write) NeedsLog() bool {
	o := w.Ops[0].Options
	return w.IdempotencyKey != "" || o != nil && o.IfUnchangedSince != nil
}

// UnchangedResult returns the result of an unchanged write that does not need the log. version is a public number.
func (w *Write) UnchangedResult(version uint64, position dsv.Position) []dsv.Written {
	return []dsv.Written{{Namespace: w.NS.String(), Key: w.Ops[0].Key.String(), Version: version, Unchanged: true, Position: position}}
}

// CheckReplay returns nil if w repeats first, the transaction stored under its idempotency key, and so gets the same
// results. Both must have the same operations and values. stored reads a value by its meta.Version.Number, or returns
// the zero Secret for one that is not to be compared.
func (w *Write) CheckReplay(first meta.TxStatus, stored func(dsv.Path, uint64) (dsv.Secret, error)) error {
	if !slices.EqualFunc(first.Shapes, w.Ops, sameShape) {
		return ErrIdempotencyKeyReused
	}
	if first.State == meta.TxRejected {
		return w.Rejection(first)
	}
	for i, op := range w.Ops {
		if op.Value.Reveal() == nil || i >= len(first.Results) {
			continue
		}
		value, err := stored(w.Path(i), first.Results[i].GetVersion())
		if err != nil {
			return err
		}
		differs := value.Reveal() != nil && !value.Equal(op.Value)
		value.Wipe()
		if differs {
			return ErrIdempotencyKeyReused
		}
	}
	return nil
}

func sameShape(s *metapb.OpShape, o Op) bool {
	sameTarget := s.GetKey() == o.Key.String() && s.GetKind() == o.Kind
	sameVersions := s.GetAll() == o.All && slices.Equal(s.GetVersions(), o.Versions)
	sameOptions := slices.Equal(s.GetOptions(), meta.OptionsSum(o.Options))
	return sameTarget && sameVersions && sameOptions && sameCondition(s.IfVersion, o.IfVersion)
}

func sameCondition(a, b *uint64) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// ErrIdempotencyKeyReused refuses a write whose idempotency key was already used for a different request.
var ErrIdempotencyKeyReused = &dsv.Error{
	Kind:   dsv.KindUnprocessable,
	Code:   dsv.CodeIdempotencyReuse,
	Field:  "Idempotency-Key",
	Detail: "was used for another request; use a new one",
}
