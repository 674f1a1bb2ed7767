package query

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/lists"
)

// maxSubjects bounds the memory of Reads.
const maxSubjects = 200_000

var errTooManyReads = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
	"too many different reads match: ask for a namespace, a caller or a shorter time")

// tally sums up occurrences. The zero tally has none.
type tally struct {
	first, last int64
	count       uint64
}

func (t tally) plus(u tally) tally {
	if t.count == 0 || u.count == 0 {
		return cmp.Or(t, u)
	}
	return tally{min(t.first, u.first), max(t.last, u.last), t.count + u.count}
}

// fetches is what all members say of one subject.
type fetches struct {
	sample  *auditpb.Record
	read    tally   // values that the gateway has handed out
	other   tally   // comparisons and failures at the gateway
	holders []tally // in the order of the members
}

// Reads sums up who has read which values.
func (q *Query) Reads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (dsv.AuditReads, error) {
	subjects, sums := q.fetches(ctx, encodeFilter(f), by == dsv.AuditBySecret)
	if len(subjects) > maxSubjects {
		return dsv.AuditReads{}, errTooManyReads
	}
	type row struct {
		sample *auditpb.Record
		reads  tally
		other  tally
		mark   string
	}
	rows := map[audit.Subject]row{}
	for subject, fetched := range subjects {
		reads, reported := fetched.reads()
		other := fetched.other
		if by == dsv.AuditBySecret {
			other = tally{}
		}
		if reads.count+other.count == 0 {
			continue
		}
		mark := ""
		inSum := func(sum record) bool { return sum.includes(subject) }
		if !reported && !fetched.sample.Summed && !slices.ContainsFunc(sums, inSum) {
			mark = q.markFor(subject.Gateway)
		}
		subject.Gateway = ""
		before := rows[subject]
		if mark == "" || before.mark == dsv.AuditUnreported {
			mark = before.mark
		}
		rows[subject] = row{fetched.sample, before.reads.plus(reads), before.other.plus(other), mark}
	}

	out := dsv.AuditReads{Reads: make([]dsv.AuditUse, 0, len(rows)), AuditCoverage: q.coverage()}
	for subject, r := range rows {
		times := cmp.Or(r.reads, r.other)
		use := dsv.AuditUse{
			Namespace: subject.Namespace,
			Key:       subject.Key,
			First:     timeOf(times.first),
			Last:      timeOf(times.last),
			Count:     r.reads.count,
			Summed:    subject.Key == "",
			Other:     r.other.count,
			Mark:      r.mark,
		}
		use.Caller, use.CallerName = q.caller(r.sample)
		use.Version, use.State = q.version(r.sample)
		out.Reads = append(out.Reads, use)
	}
	slices.SortFunc(out.Reads, func(a, b dsv.AuditUse) int {
		bySecret := cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Key, b.Key))
		return cmp.Or(bySecret, cmp.Compare(a.Version, b.Version), cmp.Compare(a.Caller, b.Caller))
	})
	return out, ctx.Err()
}

// fetches collects the tallies of all members, and among them the gateways' sums. It stops beyond maxSubjects.
func (q *Query) fetches(
	ctx context.Context, filter *auditpb.Filter, bySecret bool,
) (subjects map[audit.Subject]*fetches, sums []record) {
	request := func(from uint64) *auditpb.Request {
		question := &auditpb.Sum{Filter: filter, BySecret: bySecret, From: from}
		return &auditpb.Request{Question: &auditpb.Request_Sum{Sum: question}}
	}
	var mu sync.Mutex
	subjects = map[audit.Subject]*fetches{}
	lists.AtOnce(q.members, func(member int, node dsv.NodeID) {
		q.scan(ctx, node, request, func(response *auditpb.Response) bool {
			mu.Lock()
			defer mu.Unlock()
			for _, r := range response.Records {
				subject := audit.SubjectOf(node, r)
				f := subjects[subject]
				if f == nil {
					f = &fetches{sample: r, holders: make([]tally, len(q.members))}
					subjects[subject] = f
				}
				if r.Summed && r.GivenTo == "" && f.read.count+f.other.count == 0 {
					sums = append(sums, record{r, node})
				}
				f.add(member, r)
			}
			return len(subjects) <= maxSubjects
		})
	})
	return subjects, sums
}

func (f *fetches) add(member int, r *auditpb.Record) {
	t := tally{first: r.Time, last: r.Time + r.Span, count: max(r.Count, 1)}
	switch {
	case r.GivenTo != "":
		f.holders[member] = f.holders[member].plus(t)
	case r.Operation == string(dsv.AuditRead):
		f.read = f.read.plus(t)
	default:
		f.other = f.other.plus(t)
	}
}

// reads returns the reads of a subject: those that the gateway tells of, and all further fetches that a holder has
// served. reported is false if some of these lie outside the time for which the gateway has records.
func (f *fetches) reads() (reads tally, reported bool) {
	told := f.read.plus(f.other)
	from := told.first - skew
	to := audit.MinuteOf(told.last) + audit.Minute + skew
	reads, reported = f.read, true
	for _, given := range f.holders {
		outside := given.count > 0 && (given.first < from || given.last > to)
		if !outside && given.count <= told.count {
			continue
		}
		reported = reported && !outside
		untold := max(given.count, told.count+1) - told.count
		count := max(reads.count, f.read.count+untold)
		reads = reads.plus(given)
		reads.count = count
	}
	return reads, reported
}
