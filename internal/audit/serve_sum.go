package audit

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// IsFetch reports whether a record says that shards were asked for or given.
func IsFetch(r *auditpb.Record) bool {
	fetches := r.Operation == string(dsv.AuditRead) || r.Operation == string(dsv.AuditCompare)
	return fetches && (len(r.ShareSet) > 0 || r.Summed)
}

// Merge adds the occurrences of r to tally.
func Merge(tally, r *auditpb.Record) {
	last := max(tally.Time+tally.Span, r.Time+r.Span)
	tally.Time = min(tally.Time, r.Time)
	tally.Span = last - tally.Time
	tally.Count += r.Count
}

// sum counts the fetches of each subject. A gateway has one tally of the values that it has handed out, and another,
// with the operation compare, of all other fetches.
//
// A question with replicas asks who uses a value, so there a scan is among the other fetches. A scan
// of an end-to-end client has no gateway to account for it, and is left out.
func (a *responder) sum(q *auditpb.Sum) {
	type tallyKey struct {
		Subject
		operation string
		holder    bool
	}
	tallies := map[tallyKey]*auditpb.Record{}
	sel := newSelector(q.Filter, a.scope)
	isWanted := replicaFilter(q.Replicas)
	take := func(r *auditpb.Record) bool {
		if !IsFetch(r) || !sel.matches(r) || !isWanted(r) {
			return true
		}
		if q.Replicas == nil {
			r.Replica = ""
		}
		isScan := q.Replicas != nil && r.Detail == ScanDetail
		if isScan && r.GivenTo != "" {
			return true
		}
		if r.Outcome != "" || isScan {
			r.Operation = string(dsv.AuditCompare)
		}
		if q.BySecret {
			r.Caller, r.CallerName = "", ""
			r.ShareSet, r.Version = nil, 0
		}
		key := tallyKey{SubjectOf(a.node, r), r.Operation, r.GivenTo != ""}
		if tally := tallies[key]; tally != nil {
			Merge(tally, r)
			return true
		}
		r.Address, r.RequestId = "", ""
		tallies[key] = r
		a.add(r)
		return true
	}
	a.eachOfPage(q.From, q.OpenFolds, sel, take)
}

// eachOfPage calls take with the records that may match, from a sequence number on, until the response is due. With
// openFolds, those are the counts of long folds that are not in the chain yet.
func (a *responder) eachOfPage(from uint64, openFolds bool, sel *selector, take func(*auditpb.Record) bool) {
	if openFolds {
		a.takeOpenFolds(from, take)
		return
	}
	for i := range a.segments {
		s := &a.segments[i]
		if s.First < from || !sel.overlaps(s) {
			continue
		}
		if s.First > from && (a.outOfTime() || a.full()) {
			a.Resume = s.First
			return
		}
		_ = a.read(s, sel.within(s), take)
	}
	for _, r := range a.pending(isMinute) {
		if a.bytes < 2*maxResponseBytes { // Their first occurrences are counted even if these are left out.
			take(r)
		}
	}
}

// takeOpenFolds passes on the counts of the long folds from a sequence number on, as many as fit into the response.
func (a *responder) takeOpenFolds(from uint64, take func(*auditpb.Record) bool) {
	counts := slices.DeleteFunc(a.pending(window.isLong), func(r *auditpb.Record) bool { return r.Repeats < from })
	slices.SortFunc(counts, func(x, y *auditpb.Record) int { return cmp.Compare(x.Repeats, y.Repeats) })
	for _, r := range counts {
		if a.full() {
			a.Resume = r.Repeats
			return
		}
		take(r)
	}
}
