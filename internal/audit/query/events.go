package query

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// pageTimeLimit is how long Events tries to fill a page.
const pageTimeLimit = 2 * time.Second

// Events returns up to limit events, the newest first. after is the Next of the page before, or empty.
//
// It walks back through the records of all members in one order. Each event has one record that stands for it, and is
// listed when the walk passes that. So no event is on two pages, wherever its other records are in the order. A page
// covers the time through which it has walked.
func (q *Query) Events(ctx context.Context, f dsv.AuditFilter, after string, limit int) (dsv.AuditEvents, error) {
	var sortKey *auditpb.SortKey
	if after != "" {
		sortKey = new(auditpb.SortKey)
		if err := decodeCursor(after, sortKey); err != nil {
			return dsv.AuditEvents{}, err
		}
	}
	covered := q.periodOf(f)
	if sortKey != nil {
		covered.until = min(covered.until, sortKey.Time)
	}
	filters, hidden, err := q.eventFilters(f)
	if err != nil {
		return dsv.AuditEvents{}, err
	}
	q.discoverChains(ctx, nil)
	page := dsv.AuditEvents{Events: []dsv.AuditEvent{}}
	since := audit.MinuteOf(encodeFilter(f).Since) // Only its count shows whether a long fold has reached that.
	for began := time.Now(); ; {
		var records []record
		records, sortKey = q.newest(ctx, filters, sortKey, limit)
		join, joined := q.join(ctx, records)
		for i, r := range records {
			if i == joined || len(page.Events) == limit {
				sortKey = records[i-1].sortKey()
				break
			}
			if event, ok := join.eventOf(r); ok && event.Last.UnixMicro() >= since {
				page.Events = append(page.Events, event)
			}
		}
		if sortKey == nil || len(page.Events) == limit || time.Since(began) > pageTimeLimit {
			break
		}
	}
	if sortKey != nil {
		page.Next = encodeCursor(sortKey)
		covered.from = max(covered.from, sortKey.Time)
	}
	page.AuditCoverage = withHidden(q.coverage(covered, q.cfg.SecretSince), hidden)
	return page, ctx.Err()
}

// newest returns the records between a horizon and before, the newest first. The horizon is the sort key down to which
// the result is complete, or nil if no older records exist.
func (q *Query) newest(
	ctx context.Context, filters []*auditpb.Filter, before *auditpb.SortKey, limit int,
) (records []record, horizon *auditpb.SortKey) {
	isBefore := func(p *auditpb.SortKey) bool { return before == nil || audit.CompareSortKeys(p, before) < 0 }
	beyond := func(p *auditpb.SortKey) bool { return horizon != nil && audit.CompareSortKeys(p, horizon) < 0 }
	for _, filter := range filters {
		records = append(records, q.operatorRecords(filter)...)
		// A member can have two records of a read: as its gateway, and as a holder.
		query := &auditpb.Newest{Filter: filter, Before: before, Limit: uint32(2 * limit)}
		for i, response := range q.queryAll(ctx, &auditpb.Request{Question: &auditpb.Request_Newest{Newest: query}}) {
			for _, r := range response.GetRecords()[:min(len(response.GetRecords()), dsv.MaxList)] {
				records = append(records, q.sources[i].record(r))
			}
			if h := response.GetHorizon(); h != nil && isBefore(h) && !beyond(h) {
				horizon = h
			}
		}
	}
	records = slices.DeleteFunc(records, func(r record) bool { return beyond(r.sortKey()) || !isBefore(r.sortKey()) })
	slices.SortFunc(records, func(a, b record) int { return audit.CompareSortKeys(b.sortKey(), a.sortKey()) })
	same := func(a, b record) bool { return a.id() == b.id() } // as two copies of a chain have it
	return slices.CompactFunc(records, same), horizon
}

// maxQueryBytes bounds the names in one query for related records.
const maxQueryBytes = 2 << 20

// join fetches the related records for the first n of records. n is as large as the size of the responses allows, and
// at least 1.
func (q *Query) join(ctx context.Context, records []record) (_ *join, n int) {
	for size := 0; n < len(records) && size < maxQueryBytes; n++ {
		size += len(records[n].Namespace) + len(records[n].Key) + len(records[n].Replica) + 100
	}
	for ; n > 0; n /= 2 {
		query := &auditpb.Related{To: lists.Map(records[:n], func(r record) *auditpb.Record {
			return &auditpb.Record{
				Time:      r.Time,
				Until:     r.Until,
				Caller:    r.Caller,
				Replica:   r.Replica,
				Namespace: r.Namespace,
				Key:       r.Key,
				ShareSet:  r.ShareSet,
				GivenTo:   string(r.subject().Gateway),
			}
		})}
		responses := q.queryAll(ctx, &auditpb.Request{Question: &auditpb.Request_Related{Related: query}})
		if n == 1 || !slices.ContainsFunc(responses, (*auditpb.Response).GetMore) {
			return q.newJoin(records[:n], responses), n
		}
	}
	return nil, 0
}
