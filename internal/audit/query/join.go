package query

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// maxSkew is how far two nodes' times for one fetch may differ, in microseconds. It allows for the 10 s beyond which
// the status warns about their clocks, and for the longest request.
const maxSkew = 20 * dsv.MicrosPerSecond

// join combines audit records into events.
//
// Each record of a gateway is an event, and the holders' records of that fetch only add their names to it. Records of
// holders that no gateway accounts for make events of their own, for which the oldest record stands.
type join struct {
	q        *Query
	gaps     []gap
	byID     map[recordID]record
	gateways map[audit.Subject][]record // of fetches
	holders  map[audit.Subject][]record // the oldest first
	sums     []record                   // of fetches, by gateways
}

type recordID struct {
	node     dsv.NodeID
	chain    string
	sequence uint64
	time     int64 // distinguishes records with the same sequence number, after a chain was rolled back
}

func (r record) id() recordID { return recordID{r.node, r.chain, r.Sequence, r.Time} }

func (q *Query) newJoin(records []record, related []*auditpb.Response) *join {
	j := &join{
		q:        q,
		gaps:     q.gaps(),
		byID:     map[recordID]record{},
		gateways: map[audit.Subject][]record{},
		holders:  map[audit.Subject][]record{},
	}
	for _, r := range records {
		j.add(r)
	}
	counts := map[recordID]*auditpb.Record{}
	for i, response := range related {
		for _, r := range response.GetRecords() {
			found := q.sources[i].record(r)
			if r.Repeats == 0 {
				j.add(found)
			} else {
				counts[recordID{found.node, found.chain, r.Repeats, r.Time}] = r
			}
		}
	}
	for id, count := range counts {
		if first, ok := j.byID[id]; ok {
			audit.Merge(first.Record, count)
		}
	}
	for _, list := range j.holders {
		slices.SortFunc(list, func(a, b record) int { return audit.CompareSortKeys(a.sortKey(), b.sortKey()) })
	}
	return j
}

func (j *join) add(r record) {
	if _, known := j.byID[r.id()]; known {
		return
	}
	j.byID[r.id()] = r
	subject := r.subject()
	switch {
	case r.ofHolder():
		j.holders[subject] = append(j.holders[subject], r)
	case audit.IsFetch(r.Record):
		j.gateways[subject] = append(j.gateways[subject], r)
		if r.Summed {
			j.sums = append(j.sums, r)
		}
	}
}

// mayCover reports whether r may account for a fetch that another node recorded at the given time. It allows for the
// rest of r's last minute, since a killed node may have lost the count of repetitions.
func (r record) mayCover(time int64) bool {
	return r.Time-maxSkew <= time && time <= audit.MinuteOf(r.Time+r.Span)+audit.Minute+maxSkew
}

// eventOf returns the event for which a record stands, if there is one.
func (j *join) eventOf(r record) (dsv.AuditEvent, bool) {
	if !r.ofHolder() {
		event := dsv.AuditEvent{AuditFacts: j.q.facts(r)}
		for _, h := range j.holders[r.subject()] {
			if audit.IsFetch(r.Record) && (h.mayCover(r.Time) || r.Until != 0 && r.mayCover(h.Time)) {
				event.Holders = withNode(event.Holders, h.node)
			}
		}
		return event, true
	}
	for _, group := range j.unreported(r.subject()) {
		if group[0].id() == r.id() {
			return j.eventOfHolders(group), true
		}
	}
	return dsv.AuditEvent{}, false
}

// unreported returns the holders' records of a subject that its gateway does not account for, grouped by event.
func (j *join) unreported(subject audit.Subject) (groups [][]record) {
	for _, h := range j.holders[subject] {
		if slices.ContainsFunc(j.gateways[subject], func(g record) bool { return g.mayCover(h.Time) }) {
			continue
		}
		if last := len(groups) - 1; last >= 0 && belongsToGroup(h, groups[last]) {
			groups[last] = append(groups[last], h)
		} else {
			groups = append(groups, []record{h})
		}
	}
	return groups
}

// belongsToGroup reports whether a holder's record is about the same minute's fetches as a group of older records.
func belongsToGroup(h record, group []record) bool {
	sameMinute := audit.MinuteOf(h.Time) == audit.MinuteOf(group[0].Time)
	again := slices.ContainsFunc(group, func(r record) bool { return r.node == h.node })
	return sameMinute || !again && h.Time-group[0].Time <= maxSkew
}

func (j *join) eventOfHolders(group []record) dsv.AuditEvent {
	first := group[0]
	event := dsv.AuditEvent{AuditFacts: j.q.facts(first)}
	counts := map[dsv.NodeID]uint64{}
	var last int64
	for _, h := range group {
		counts[h.node] += h.Count
		last = max(last, h.Time+h.Span)
		event.Count = max(event.Count, counts[h.node])
	}
	event.Holders = sortedNodes(counts)
	event.Last = timeOf(last)

	// Each node has its own budgets, so one may have a summed record where another has every record.
	inSum := slices.ContainsFunc(j.sums, func(sum record) bool {
		return sum.mayCover(first.Time) && sum.includes(first.subject())
	})
	if !first.Summed && !inSum {
		event.Mark = j.q.markFor(event.Gateway, j.gaps, first.Time, last)
	}
	return event
}

// includes reports whether a gateway's sum may count the fetches of a subject.
func (r record) includes(s audit.Subject) bool {
	ofNamespace := r.Namespace == "" || r.Namespace == s.Namespace
	return r.node == s.Gateway && ofNamespace && audit.MayBelongTo(r.Record, s.Caller)
}

// withNode adds a node to a sorted set.
func withNode(nodes []dsv.NodeID, node dsv.NodeID) []dsv.NodeID {
	i, found := slices.BinarySearch(nodes, node)
	if found {
		return nodes
	}
	return slices.Insert(nodes, i, node)
}
