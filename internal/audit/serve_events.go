package audit

import (
	"cmp"
	"math"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
)

// SortKeyOf returns the key that orders a node's record among the records of all nodes.
func SortKeyOf(node dsv.NodeID, r *auditpb.Record) *auditpb.SortKey {
	return &auditpb.SortKey{Time: r.Time, Node: string(node), Sequence: r.Sequence}
}

// CompareSortKeys orders records from the oldest to the newest.
func CompareSortKeys(a, b *auditpb.SortKey) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Sequence, b.Sequence))
}

// newest finds the newest records before a sort key. Clocks can be set back, so it goes by the times of the segments
// and not by their order. It includes the long folds that were open at the filter's Since, whatever their counts say.
func (a *responder) newest(q *auditpb.Newest) {
	node := a.node
	limit := int(min(max(q.Limit, 1), dsv.MaxList))
	before := cmp.Or(q.Before, &auditpb.SortKey{Time: math.MaxInt64})
	sel := newSelector(q.Filter, a.scope)
	sel.kind = sel.kind.withFlag(repeatsBit, false)

	slices.SortFunc(a.segments, func(x, y chain.Segment) int { return cmp.Compare(y.Newest, x.Newest) })
	for i := range a.segments {
		s := &a.segments[i]
		if !sel.overlaps(s) || s.Oldest > before.Time {
			continue
		}
		if a.Horizon != nil && s.Newest < a.Horizon.Time {
			return
		}
		if a.outOfTime() && s.Newest+1 < before.Time {
			a.Horizon = &auditpb.SortKey{Time: s.Newest + 1}
			return
		}
		_ = a.read(s, sel.within(s), func(r *auditpb.Record) bool {
			if sel.matchesUpTo(r, foldEnd(r)-1) && CompareSortKeys(SortKeyOf(node, r), before) < 0 {
				a.Records = append(a.Records, r)
			}
			return true
		})
		if len(a.Records) > limit {
			slices.SortFunc(a.Records, func(x, y *auditpb.Record) int {
				return cmp.Or(cmp.Compare(y.Time, x.Time), cmp.Compare(y.Sequence, x.Sequence))
			})
			a.Records = a.Records[:limit]
			a.Horizon = SortKeyOf(node, a.Records[limit-1])
		}
	}
}

// Subject is what the records of one event have in common, on all nodes.
type Subject struct {
	Gateway                dsv.NodeID
	Caller, Namespace, Key string
	Replica                string
	Set                    string
}

// SubjectOf returns the subject of a node's record.
func SubjectOf(node dsv.NodeID, r *auditpb.Record) Subject {
	return Subject{
		Gateway:   cmp.Or(dsv.NodeID(r.GivenTo), node),
		Caller:    r.Caller,
		Replica:   r.Replica,
		Namespace: r.Namespace,
		Key:       r.Key,
		Set:       string(r.ShareSet),
	}
}

// relatedWindow is how far apart the minutes of two records of one event can be.
const relatedWindow = 2 * Minute

// related finds the records of the same subjects whose windows are near those of the given ones, and the summed records
// of the minutes around them.
func (a *responder) related(q *auditpb.Related) {
	wanted := map[Subject][]window{}
	var all []window
	secrets := map[tags]bool{}
	for _, r := range q.To {
		secrets[pattern{}.withSecret(r.Namespace, r.Key).value] = true
		around := window{MinuteOf(r.Time) - relatedWindow, foldEnd(r) + relatedWindow}
		subject := SubjectOf(a.node, r)
		wanted[subject] = append(wanted[subject], around)
		all = append(all, around)
	}
	all = slices.Compact(all)
	near := func(windows []window, from, to int64) bool {
		return slices.ContainsFunc(windows, func(w window) bool { return w.from <= to && from < w.until })
	}
	mayMatch := func(_ uint64, stored chain.Tags) bool {
		t := parseTags(stored)
		return t&summedBit != 0 || secrets[t&secretBits]
	}
	visible := newSelector(nil, a.scope)
	take := func(r *auditpb.Record) bool {
		isRelated := near(wanted[SubjectOf(a.node, r)], r.Time, foldEnd(r)-1) || r.Summed && near(all, r.Time, r.Time)
		if isRelated && visible.matches(r) && !a.full() {
			a.add(r)
		}
		return !a.full()
	}

	for _, r := range a.pending(anyWindow) {
		take(r)
	}
	for i := range a.segments {
		switch s := &a.segments[i]; {
		case a.full():
		case near(all, s.Oldest, s.Newest):
			_ = a.read(s, mayMatch, take)
		case near(all, s.Oldest-week, s.Newest+week):
			_ = a.read(s, onlyLongFolds(mayMatch), take)
		}
	}
	a.More = a.full()
}
