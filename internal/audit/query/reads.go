package query

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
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

// fetches is what all sources say of one subject.
type fetches struct {
	sample  *auditpb.Record
	read    tally // values that the gateway has handed out
	other   tally // comparisons and failures at the gateway
	holders []holderTally
}

// holderTally counts the shards that one holder has given out.
type holderTally struct {
	tally
	node dsv.NodeID
}

// larger returns the tally with more occurrences. Two copies of a chain count the same ones.
func (t tally) larger(u tally) tally {
	if u.count > t.count {
		return u
	}
	return t
}

// readRow is one row of the result of Reads, with the version that it is about.
type readRow struct {
	dsv.AuditUse
	path, now dsv.Path // the secret's name in the records, and after its moves; both are zero for a summed record
	set       dsv.ShareSet
}

// Reads sums up who has read which values, also under the former names of the secrets that the filter selects.
func (q *Query) Reads(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) (dsv.AuditReads, error) {
	moves, hidden, err := q.movesInto(f)
	if err != nil {
		return dsv.AuditReads{}, err
	}
	q.discoverChains(ctx, nil)
	uses, err := q.uses(ctx, f, by)
	if err != nil {
		return dsv.AuditReads{}, err
	}
	follow := q.withFormerReaders
	if by == dsv.AuditBySecret {
		follow = q.underCurrentNames
	}
	if uses, err = follow(ctx, f, uses, moves); err != nil {
		return dsv.AuditReads{}, err
	}
	out := dsv.AuditReads{Reads: make([]dsv.AuditUse, len(uses))}
	out.AuditCoverage = withHidden(q.coverage(q.periodOf(f), q.cfg.SecretSince), hidden)
	for i, u := range uses {
		out.Reads[i] = u.AuditUse
	}
	slices.SortFunc(out.Reads, func(a, b dsv.AuditUse) int {
		bySecret := cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Key, b.Key))
		return cmp.Or(bySecret, cmp.Compare(a.Version, b.Version), cmp.Compare(a.Caller, b.Caller))
	})
	return out, ctx.Err()
}

// uses adds up the records that a filter matches, and returns the rows in no order.
func (q *Query) uses(ctx context.Context, f dsv.AuditFilter, by dsv.AuditGrouping) ([]readRow, error) {
	subjects, sums := q.fetches(ctx, encodeFilter(f), by == dsv.AuditBySecret)
	if len(subjects) > maxSubjects {
		return nil, errTooManyReads
	}
	type row struct {
		sample *auditpb.Record
		reads  tally
		other  tally
		mark   string
	}
	gaps := q.gaps()
	rows := map[audit.Subject]row{}
	for subject, fetched := range subjects {
		reads, unreported := fetched.reads()
		other := fetched.other
		if by == dsv.AuditBySecret {
			other = tally{}
		}
		if reads.count+other.count == 0 {
			continue
		}
		if q.replicas != nil && reads.count > 0 {
			reads.last = max(reads.last, fetched.lastInGap(subject.Gateway, gaps))
		}
		mark := ""
		inSum := func(sum record) bool { return sum.includes(subject) }
		if len(unreported) > 0 && !fetched.sample.Summed && !slices.ContainsFunc(sums, inSum) {
			mark = q.markFor(subject.Gateway, gaps, unreported...)
		}
		subject.Gateway = ""
		before := rows[subject]
		if mark == "" || before.mark == dsv.AuditUnreported {
			mark = before.mark
		}
		rows[subject] = row{fetched.sample, before.reads.plus(reads), before.other.plus(other), mark}
	}

	out := make([]readRow, 0, len(rows))
	for subject, r := range rows {
		times := cmp.Or(r.reads, r.other)
		var u readRow
		u.AuditUse = dsv.AuditUse{
			Namespace: subject.Namespace,
			Key:       subject.Key,
			First:     timeOf(times.first),
			Last:      timeOf(times.last),
			Count:     r.reads.count,
			Summed:    subject.Key == "",
			Other:     r.other.count,
			Mark:      r.mark,
			Replica:   subject.Replica,
		}
		u.Caller, u.CallerName = q.caller(r.sample)
		u.Version, u.State = q.version(r.sample)
		if path, err := dsv.ParsePath(subject.Namespace, subject.Key); err == nil {
			u.path = path
			u.now = path
			u.set, _ = dsv.ShareSetFromBytes(r.sample.ShareSet) // A total for a secret has none.
		}
		q.followMove(&u)
		out = append(out, u)
	}
	return out, nil
}

// fetches collects the tallies of all members, and among them the gateways' sums. It stops beyond maxSubjects.
func (q *Query) fetches(
	ctx context.Context, filter *auditpb.Filter, bySecret bool,
) (subjects map[audit.Subject]*fetches, sums []record) {
	requestFor := func(openFolds bool) func(uint64) *auditpb.Request {
		return func(from uint64) *auditpb.Request {
			query := &auditpb.Sum{Filter: filter, BySecret: bySecret, From: from, Replicas: q.replicas, OpenFolds: openFolds}
			return &auditpb.Request{Question: &auditpb.Request_Sum{Sum: query}}
		}
	}
	var mu sync.Mutex
	bySubject := map[audit.Subject]*sourceTallies{}
	q.eachSource(q.sources, func(_ int, s *source) {
		take := func(response *auditpb.Response) bool {
			mu.Lock()
			defer mu.Unlock()
			for _, r := range response.Records {
				subject := audit.SubjectOf(s.name.Node, r)
				if bySubject[subject] == nil {
					bySubject[subject] = &sourceTallies{sample: r}
				}
				c := bySubject[subject].of(s)
				if r.Summed && r.GivenTo == "" && c.read.count+c.other.count == 0 {
					sums = append(sums, s.record(r))
				}
				c.add(r)
			}
			return len(bySubject) <= maxSubjects
		}
		q.scanWithOpenFolds(ctx, s, requestFor, take)
	})
	subjects = make(map[audit.Subject]*fetches, len(bySubject))
	for subject, c := range bySubject {
		subjects[subject] = c.total()
	}
	return subjects, sums
}

// scanWithOpenFolds is scan for the counts of a source's open folds, and then for its chain. In this order, a count that
// enters the chain meanwhile is at worst taken twice, and never missed.
func (q *Query) scanWithOpenFolds(
	ctx context.Context, s *source, requestFor func(openFolds bool) func(uint64) *auditpb.Request, each func(*auditpb.Response) bool,
) {
	if !s.isCopy && s.Bounds.GetLongFolds() != nil {
		q.scan(ctx, s, requestFor(true), each)
	}
	q.scan(ctx, s, requestFor(false), each)
}

// sourceTallies has what each source reports about one subject.
type sourceTallies struct {
	sample *auditpb.Record
	list   []sourceTally
}

type sourceTally struct {
	source             *source
	read, other, given tally
}

func (c *sourceTallies) of(s *source) *sourceTally {
	i := slices.IndexFunc(c.list, func(one sourceTally) bool { return one.source == s })
	if i < 0 {
		i = len(c.list)
		c.list = append(c.list, sourceTally{source: s})
	}
	return &c.list[i]
}

func (c *sourceTally) add(r *auditpb.Record) {
	t := tally{first: r.Time, last: r.Time + r.Span, count: max(r.Count, 1)}
	switch {
	case r.GivenTo != "":
		c.given = c.given.plus(t)
	case r.Operation == string(dsv.AuditRead):
		c.read = c.read.plus(t)
	default:
		c.other = c.other.plus(t)
	}
}

// total adds up the chains, and takes for each the source with the highest counts. So a source that hides a read
// changes nothing.
func (c *sourceTallies) total() *fetches {
	var chains []sourceTally
	for _, one := range c.list {
		i := slices.IndexFunc(chains, func(other sourceTally) bool { return other.source.name == one.source.name })
		if i < 0 {
			chains = append(chains, one)
			continue
		}
		chains[i].read = chains[i].read.larger(one.read)
		chains[i].other = chains[i].other.larger(one.other)
		chains[i].given = chains[i].given.larger(one.given)
	}
	f := &fetches{sample: c.sample}
	for _, chain := range chains {
		f.read = f.read.plus(chain.read)
		f.other = f.other.plus(chain.other)
		node := chain.source.name.Node
		i := slices.IndexFunc(f.holders, func(h holderTally) bool { return h.node == node })
		if i < 0 {
			f.holders = append(f.holders, holderTally{chain.given, node})
		} else {
			f.holders[i].tally = f.holders[i].plus(chain.given)
		}
	}
	slices.SortFunc(f.holders, func(a, b holderTally) int { return cmp.Compare(a.node, b.node) })
	return f
}

// reads returns the reads of a subject: those that the gateway has recorded, and all further fetches that a holder has
// served. unreported has the times of such fetches that lie outside the period for which the gateway has records.
func (f *fetches) reads() (reads tally, unreported []int64) {
	reported := f.read.plus(f.other)
	from := reported.first - maxSkew
	to := audit.MinuteOf(reported.last) + audit.Minute + maxSkew
	reads = f.read
	for _, given := range f.holders {
		known := len(unreported)
		for _, time := range []int64{given.first, given.last} {
			if given.count > 0 && (time < from || time > to) {
				unreported = append(unreported, time)
			}
		}
		if len(unreported) == known && given.count <= reported.count {
			continue
		}
		further := max(given.count, reported.count+1) - reported.count
		count := max(reads.count, f.read.count+further)
		reads = reads.plus(given.tally)
		reads.count = count
	}
	return reads, unreported
}

// lastInGap returns the time of the last shard that was given out while the gateway's records have a gap, or 0. The
// gateway's record of the first read in a minute may have survived, while its count of the later ones has not.
func (f *fetches) lastInGap(gateway dsv.NodeID, gaps []gap) (last int64) {
	for _, given := range f.holders {
		isMissing := func(g gap) bool { return g.node == gateway && g.overlaps(period{given.last, given.last + maxSkew}) }
		if given.count > 0 && slices.ContainsFunc(gaps, isMissing) {
			last = max(last, given.last)
		}
	}
	return last
}
