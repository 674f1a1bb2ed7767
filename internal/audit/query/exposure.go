package query

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// The audit record of a write has the number of a version, but no share set, and a purge or a move gives that number to
// another version. So the records only say who has written under which name, and the secret's rows say which versions.

// WrittenVersion is a version whose value a caller has stored or imported.
type WrittenVersion struct {
	Set    dsv.ShareSet
	Number uint64 // 0 if it has left its name, by a purge or a move
	State  string
	At     int64 // the log's time of the write, in microseconds
}

// WrittenBy returns the versions that a caller has written under a name, including those that have left it.
type WrittenBy func(path dsv.Path, caller string) ([]WrittenVersion, error)

// writer is a caller who has written under a name. A summed record leaves the key, or the whole name, empty.
type writer struct{ caller, namespace, key string }

// writes is what the audit records say of one writer.
type writes struct {
	sample   *auditpb.Record  // the newest
	versions map[uint64]int64 // the time at which each version was written, by its number at that time
}

// Exposure is Reads by caller, together with the versions that each caller has written.
func (q *Query) Exposure(ctx context.Context, f dsv.AuditFilter, writtenBy WrittenBy) (dsv.AuditReads, error) {
	out, err := q.Reads(ctx, f, dsv.AuditByCaller)
	if err != nil {
		return dsv.AuditReads{}, err
	}
	moves, hidden, err := q.movesInto(f)
	if err != nil {
		return dsv.AuditReads{}, err
	}
	writers, err := q.writers(ctx, writeFilters(f, moves))
	if err != nil {
		return dsv.AuditReads{}, err
	}
	var stored []dsv.AuditUse
	for _, w := range writers {
		rows, err := q.writtenRows(w, q.periodOf(f), writtenBy)
		if err != nil {
			return dsv.AuditReads{}, err
		}
		for _, u := range rows {
			if u.Summed || Selects(f, u.path) || Selects(f, u.now) {
				stored = append(stored, u.AuditUse)
			}
		}
		if len(stored) > maxSubjects {
			return dsv.AuditReads{}, errTooManyWrites
		}
	}
	out.Reads = joinWrites(out.Reads, stored)
	out.AuditCoverage = withHidden(q.coverage(q.periodOf(f), q.cfg.SecretSince), hidden) // A member may have failed meanwhile.
	return out, ctx.Err()
}

var errTooManyWrites = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
	"too many different writes match: ask for a namespace, a caller or a shorter time")

// writeFilters returns the filters for the writes that f selects, also in the namespaces that its secrets have left.
func writeFilters(f dsv.AuditFilter, moves []Move) (filters []*auditpb.Filter) {
	places := map[dsv.AuditFilter]bool{f: true}
	for _, m := range moves {
		if !Selects(f, m.From) {
			former := f
			former.Namespace = m.From.NS.String()
			former.Key = ""
			places[former] = true
		}
	}
	for place := range places {
		for _, op := range writeOps() {
			place.Operation = op
			filters = append(filters, encodeFilter(place))
		}
	}
	return filters
}

// writers walks through all records that the filters match, and collects those of writes that may have stored a value.
func (q *Query) writers(ctx context.Context, filters []*auditpb.Filter) (map[writer]*writes, error) {
	all := map[writer]*writes{}
	var records []record
	var before *auditpb.SortKey
	for first := true; first || before != nil; first = false {
		records, before = q.newest(ctx, filters, before, dsv.MaxList/2)
		for _, r := range records {
			facts := q.facts(r)
			if !mayHaveStored(facts) {
				continue
			}
			w := writer{r.Caller, r.Namespace, r.Key}
			if all[w] == nil {
				all[w] = &writes{sample: r.Record, versions: map[uint64]int64{}}
			}
			if r.Version != 0 && facts.Operation != dsv.AuditImport { // An import may bring a version without a value.
				all[w].versions[r.Version] = r.Time
			}
		}
		if len(all) > maxSubjects {
			return nil, errTooManyWrites
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return all, nil
}

// writtenRows returns a row for each version that one writer has stored within a period.
func (q *Query) writtenRows(w *writes, within period, writtenBy WrittenBy) (rows []readRow, _ error) {
	path, pathErr := dsv.ParsePath(w.sample.Namespace, w.sample.Key)
	rowOf := func(v WrittenVersion) readRow {
		u := readRow{path: path, now: path, set: v.Set}
		u.AuditUse = dsv.AuditUse{
			Namespace: w.sample.Namespace,
			Key:       w.sample.Key,
			Version:   v.Number,
			State:     v.State,
			Written:   timeOf(v.At),
			Summed:    w.sample.Summed,
		}
		u.Caller, u.CallerName = q.caller(w.sample)
		q.followMove(&u)
		return u
	}
	if pathErr != nil {
		return []readRow{rowOf(WrittenVersion{At: w.sample.Time})}, nil
	}
	stored, err := writtenBy(path, w.sample.Caller)
	if err != nil {
		return nil, err
	}
	numbers := map[uint64]bool{}
	for _, v := range stored {
		numbers[v.Number] = true
		_, isRecorded := w.versions[v.Number] // The log's clock may differ from that of the node.
		if isRecorded || audit.MinuteOf(within.from) <= v.At && v.At < within.until {
			rows = append(rows, rowOf(v))
		}
	}
	someHaveLeft := slices.ContainsFunc(rows, func(u readRow) bool { return u.Version == 0 || u.MovedTo != "" })
	for number, at := range w.versions {
		if !numbers[number] && !someHaveLeft { // This node has not applied the write yet, or a restore has undone it.
			rows = append(rows, rowOf(WrittenVersion{Number: number, At: at}))
		}
	}
	return rows, nil
}
