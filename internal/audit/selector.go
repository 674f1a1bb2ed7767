package audit

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/lists"
)

// selector finds the records that a filter matches within a scope: first by their tags, and then exactly.
type selector struct {
	filter       *auditpb.Filter
	scope        Scope
	since, until int64

	kind, path   pattern
	caller, name pattern
	trees        []pattern // of the scope
}

func newSelector(f *auditpb.Filter, scope Scope) *selector {
	f = cmp.Or(f, &auditpb.Filter{})
	s := &selector{
		filter: f,
		scope:  scope,
		since:  MinuteOf(f.Since),
		until:  cmp.Or(f.Until, math.MaxInt64),
		path:   pattern{}.withTree(f.Namespace),
		trees:  lists.Map(scope.trees, pattern{}.withTree),
	}
	if f.Key != "" {
		s.path = s.path.withSecret(f.Namespace, f.Key)
	}
	if f.Operation != "" {
		s.kind = s.kind.with(operationBits, f.Operation)
	}
	if f.Outcome != "" {
		s.kind = s.kind.withFlag(failedBit, f.Outcome != dsv.AuditOK)
	}
	if f.Caller != "" {
		s.caller = s.caller.with(callerBits, f.Caller)
		s.name = s.name.with(nameBits, f.Caller)
	}
	return s
}

// overlaps reports whether a segment may have records of the times that are asked for.
func (s *selector) overlaps(segment *chain.Segment) bool {
	return segment.Count > 0 && segment.Newest+week >= s.since && segment.Oldest-week < s.until
}

// within returns mayMatch for a segment. Outside the times that are asked for, only long folds can match.
func (s *selector) within(segment *chain.Segment) func(uint64, chain.Tags) bool {
	if segment.Newest >= s.since && segment.Oldest < s.until {
		return s.mayMatch
	}
	return onlyLongFolds(s.mayMatch)
}

func onlyLongFolds(wanted func(uint64, chain.Tags) bool) func(uint64, chain.Tags) bool {
	return func(sequence uint64, stored chain.Tags) bool {
		return longFold.matches(parseTags(stored)) && wanted(sequence, stored)
	}
}

// mayMatch is false only for records that do not match.
func (s *selector) mayMatch(_ uint64, stored chain.Tags) bool {
	t := parseTags(stored)
	if t&summedBit != 0 {
		return s.kind.matches(t)
	}
	if longFold.matches(t) { // It may be of any operation.
		t = t&^operationBits | s.kind.value&operationBits
	}
	if !s.path.matches(t) || !s.kind.matches(t) {
		return false
	}
	ofCaller := s.caller.matches(t) || s.name.matches(t)
	return ofCaller && slices.ContainsFunc(s.trees, func(p pattern) bool { return p.matches(t) })
}

// matches reports whether the filter selects a record. One whose occurrences began earlier counts as a whole.
func (s *selector) matches(r *auditpb.Record) bool { return s.matchesUpTo(r, r.Time+r.Span) }

// matchesUpTo is matches for a record whose last occurrence is at the given time.
func (s *selector) matchesUpTo(r *auditpb.Record, last int64) bool {
	inTime := s.since <= last && r.Time < s.until
	return inTime && s.matchesKind(r) && s.matchesPath(r) && s.matchesCaller(r)
}

func (s *selector) matchesKind(r *auditpb.Record) bool {
	if s.filter.Operation != "" && s.filter.Operation != r.Operation {
		return false
	}
	switch s.filter.Outcome {
	case "":
		return true
	case dsv.AuditFailed:
		return r.Outcome != ""
	}
	return s.filter.Outcome == cmp.Or(r.Outcome, dsv.AuditOK)
}

func (s *selector) matchesPath(r *auditpb.Record) bool {
	mayHaveReadAnything := r.Summed && r.Namespace == "" && r.Operation == string(dsv.AuditRead)
	switch {
	case mayHaveReadAnything:
		return true
	case !s.scope.has(r):
		return false
	case s.filter.Key == "":
		return dsv.LiesUnder(r.Namespace, s.filter.Namespace)
	}
	return r.Namespace == s.filter.Namespace && (r.Key == s.filter.Key || r.Summed)
}

func (s *selector) matchesCaller(r *auditpb.Record) bool {
	wanted := s.filter.Caller
	return wanted == "" || wanted == r.CallerName || MayBelongTo(r, wanted)
}

// MayBelongTo reports whether a record may be about a caller, who is given by id or name. A summed record for a whole
// account has no name, and does not say which of a binding's logins it counts.
func MayBelongTo(r *auditpb.Record, caller string) bool {
	forAccount := r.Summed && r.Caller != "" && r.CallerName == ""
	switch {
	case r.Caller == caller:
		return true
	case strings.HasPrefix(caller, "token:"):
		return false
	case strings.HasPrefix(caller, "login:"):
		return forAccount && strings.HasPrefix(r.Caller, "binding:")
	}
	return forAccount
}
