package request

import (
	"encoding/json/jsontext"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Comparable returns the indexes of the operations that make no version if their secrets have their values already.
// Below format.Renew a batch has none, because an older gateway would take a lost round for its outcome.
func (w *Write) Comparable(level format.Level) (indexes []int) {
	if len(w.Ops) > 1 && !level.Has(format.Renew) {
		return nil
	}
	for i, op := range w.Ops {
		if op.overwrites() && !op.Forced {
			indexes = append(indexes, i)
		}
	}
	return indexes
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

// Compare completes the observation of an operation with the live version v, which has the given value.
//
// A version keeps each property that the operation does not give. Only a new version can gain the JSON mark.
func (w *Write) Compare(index int, found Observation, v Current, value dsv.Secret, level format.Level) Observation {
	op := w.Ops[index]
	switch {
	case !op.expects(v), value.Reveal() == nil, !value.Equal(op.Value):
	case w.KeepSame:
		found.Same = &v
	case v.Limits.GetCasRequired() && len(op.expectedVersions()) == 0: // The log refuses it.
	case op.Options.GetJson() && !v.JSON:
		found.Inherits = level.Has(format.Renew)
	case v.hasExpiryOf(op, time.Now(), level) && v.hasDueOf(op) && op.Options.GetMetadata() == nil:
		found.Same = &v
	case level.Has(format.Renew):
		found.Same = &v
		found.Renews = true
	}
	return found
}

// MayRevive reports whether the operation could make an expired value live for ever, without the caller's saying so.
func (op Op) MayRevive() bool {
	creates := op.Kind == metapb.OpKind_CREATE || op.Kind == metapb.OpKind_PUT
	needsLive := op.IfVersion != nil && *op.IfVersion != 0 // The log refuses it.
	isMeant := op.NoExpiry || op.Forced && !op.AlwaysForced
	givesExpiry := op.Options.GetExpiresUs() != 0 || op.Options.GetTtlS() != 0
	return !givesExpiry && (op.Undeletes() || creates && !needsLive && !isMeant)
}

// Undeletes reports whether the operation brings stored versions back.
func (op Op) Undeletes() bool {
	return op.Kind == metapb.OpKind_UNDELETE || op.Kind == metapb.OpKind_UNDELETE_VERSIONS
}

// CheckRevival refuses a write that undeletes an expired value or stores it again without an expiry, since a job that
// repeats its write would otherwise undo every expiry. expired has, by operation, the meta.Version.Number that has
// expired. stored is as for CheckReplay.
func (w *Write) CheckRevival(expired map[int]uint64, stored func(dsv.Path, uint64) (dsv.Secret, error)) error {
	for i, op := range w.Ops {
		if expired[i] == 0 || !op.MayRevive() {
			continue
		}
		if op.Undeletes() {
			return WithOp(errRevivalByUndelete, "", w.Path(i).String())
		}
		value, err := stored(w.Path(i), expired[i])
		if err != nil {
			return err
		}
		same := Repeats(value, op.Value, op.Options.GetJson())
		value.Wipe()
		if same {
			return WithOp(errRevival, "", w.Path(i).String())
		}
	}
	return nil
}

// Repeats reports whether a value is the stored one, which is zero if it could not be read. One that is marked as JSON
// may come in other bytes, as Vault's clients send it.
func Repeats(stored, value dsv.Secret, isJSON bool) bool {
	return stored.Reveal() != nil && (stored.Equal(value) || isJSON && sameJSON(stored, value))
}

func sameJSON(a, b dsv.Secret) bool {
	canonical := func(s dsv.Secret) (jsontext.Value, error) {
		v := jsontext.Value(s.Reveal()).Clone()
		err := v.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false))
		return v, err
	}
	first, firstErr := canonical(a)
	defer clear(first)
	second, secondErr := canonical(b)
	defer clear(second)
	return firstErr == nil && secondErr == nil && dsv.SecretOf(first).Equal(dsv.SecretOf(second))
}

var errRevivalByUndelete = dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable,
	"this version has expired, and would come back without an expiry: store a new value, or give it more time "+
		"(dsvctl secret undelete --expires 7d; delete_version_after in Vault's API)")

var errRevival = dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable,
	"this value has expired, and would come back without an expiry: store a new value, or this one with an expiry "+
		"(dsvctl secret put --expires 30d or none; no_expiry over HTTP)")

// expectedVersions returns the version numbers that the conditions of an operation name.
func (op Op) expectedVersions() (numbers []uint64) {
	if op.IfVersion != nil {
		numbers = append(numbers, *op.IfVersion)
	}
	if op.Options != nil && op.Options.IfLastVersion != nil {
		numbers = append(numbers, *op.Options.IfLastVersion)
	}
	return numbers
}

func (op Op) expects(v Current) bool {
	return !slices.ContainsFunc(op.expectedVersions(), func(n uint64) bool { return n != v.Public })
}

// Below format.Renew, only a new version renews a time to live. Where that would destroy an older version, it is left
// out if it gains less than maxRenewalGain and less than 1/renewalGainShare of that time.
const (
	maxRenewalGain   = time.Minute
	renewalGainShare = 100
)

// hasExpiryOf reports whether v needs no other expiry if op stores its value again now.
func (v Current) hasExpiryOf(op Op, now time.Time, level format.Level) bool {
	ttl := time.Duration(v.Limits.GetTtlS()) * time.Second
	switch given := op.Options.GetExpiresUs(); {
	case op.Options.GetTtlS() != 0:
		return false
	case given != 0 && (ttl == 0 || given <= now.Add(ttl).UnixMicro()):
		return v.Expires == given
	case ttl == 0:
		return v.Expires == 0 || !op.NoExpiry
	}
	gain := now.Add(ttl).Sub(time.UnixMicro(v.Expires))
	return !level.Has(format.Renew) && meta.Trims(v.Limits) && gain.Abs() < min(maxRenewalGain, ttl/renewalGainShare)
}

// hasDueOf reports whether v needs no other due date if op stores its value again.
func (v Current) hasDueOf(op Op) bool {
	due := op.Options.GetDueUs()
	return due == 0 || due == v.Due || op.DueIsDefault && v.Due != 0
}

// NeedsLog reports whether a write of one operation must go to the log even if it changes nothing. Only the log stores
// the result under an idempotency key, and checks preconditions and if_unchanged_since.
func (w *Write) NeedsLog() bool {
	o := w.Ops[0].Options
	return w.IdempotencyKey != "" || len(w.Checks) > 0 || o != nil && o.IfUnchangedSince != nil
}

// UnchangedResult returns the result of a write that changes nothing, and does not need the log.
func (w *Write) UnchangedResult(found Observation) []dsv.Written {
	return []dsv.Written{{
		Namespace: w.NS.String(),
		Key:       w.Ops[0].Key.String(),
		Version:   found.Live,
		Expires:   dsv.TimeOf(found.Same.Expires),
		Due:       dsv.TimeOf(found.Same.Due),
		Unchanged: true,
		Position:  found.Position,
	}}
}

// MayReplay reports whether w can get the outcome that is stored under its idempotency key. A write with preconditions
// cannot, because it may have read older versions than the first try did. It gets ErrIdempotencyKeyReused, and its
// caller reads again.
func (w *Write) MayReplay() bool { return len(w.Checks) == 0 }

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
