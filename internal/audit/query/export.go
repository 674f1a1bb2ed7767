package query

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// Export returns up to limit records of each member, in the order of their chains. after is the Cursor of an earlier
// page, or empty. Records are not joined, because an unreachable member would hold up all others.
func (q *Query) Export(ctx context.Context, f dsv.AuditFilter, after string, limit int) (dsv.AuditRecords, error) {
	cursor, err := parseCursor(after)
	if err != nil {
		return dsv.AuditRecords{}, err
	}
	q.discoverChains(ctx, cursor.heads())
	sources := q.exportSources(cursor)
	responses := make([]*auditpb.Response, len(sources))
	q.eachSource(sources, func(i int, s *source) {
		query := &auditpb.Export{Filter: encodeFilter(f), After: cursor.bookmarks[s.name], Limit: uint32(limit)}
		responses[i] = q.querySource(ctx, s, &auditpb.Request{Question: &auditpb.Request_Export{Export: query}})
	})

	page := dsv.AuditRecords{Records: []dsv.AuditRecord{}, Gaps: []dsv.AuditProblem{}}
	silent := maps.Clone(q.silent)
	for i, response := range responses {
		s := sources[i]
		bookmark := response.GetBookmark()
		if string(bookmark.GetChain()) != s.name.ID || len(response.Records) > limit {
			silent[s.member] = nil
			continue
		}
		for _, r := range response.Records {
			page.Records = append(page.Records, q.exported(s.record(r)))
		}
		page.Gaps = append(page.Gaps, problemsOf(s.name.Node, response)...)
		page.More = page.More || response.More || s.isCopy
		bookmark.Node = string(s.name.Node)
		cursor.bookmarks[s.name] = bookmark
	}
	q.exportOperatorRecords(&page, cursor, f, limit)
	page.Silent = sortedNodes(silent)
	page.Gaps = append(page.Gaps, q.unreportedGaps(cursor, f, after == "")...)
	q.compactCursor(cursor)
	page.Cursor = q.encode(cursor)
	return page, ctx.Err()
}

// exportSources returns one source for each node: its oldest ended chain with further records, or else its current one.
// The copy of an unreachable member's chain is not used, since that member has the newest records.
func (q *Query) exportSources(c *cursor) (sources []*source) {
	for _, known := range q.chains {
		s := cmp.Or(known.current, q.bestSource(known))
		taken := slices.ContainsFunc(sources, func(other *source) bool { return other.name.Node == known.name.Node })
		if s == nil || taken || c.fullyExported(known) {
			continue
		}
		if !s.isCopy || q.hasEnded(known) && c.bookmarks[s.name].GetSequence() < s.Last {
			sources = append(sources, s)
		}
	}
	return sources
}

// unreportedGaps returns the gaps that the export has not reported yet. Records that a chain drops later are noticed
// when the export reaches them. While a member is unreachable, it may have what seems to be missing.
func (q *Query) unreportedGaps(c *cursor, f dsv.AuditFilter, firstPage bool) (problems []dsv.AuditProblem) {
	wanted := q.periodOf(f)
	for _, g := range q.gaps() {
		if g.kind == dsv.AuditUnrecorded && c.advanceUnrecorded(g) && g.overlaps(wanted) {
			detail := fmt.Sprintf("it could not record some events from %s on", timeOf(g.from))
			problems = append(problems, dsv.AuditProblem{Node: g.node, Kind: g.kind, Time: timeOf(g.until), Detail: detail})
		}
		ended := g.kind == dsv.AuditEnded && len(q.silent) == 0
		dropped := g.kind == dsv.AuditLost || g.kind == dsv.AuditExpired && !f.Since.IsZero()
		if !ended && !(dropped && firstPage) {
			continue
		}
		end := gapEnd{g.node, g.until}
		if c.reported[end] {
			continue
		}
		if ended {
			c.reported[end] = true
		}
		if !g.overlaps(wanted) {
			continue
		}
		detail := "earlier records are gone"
		if g.from > 0 {
			detail = fmt.Sprintf("records after %s are gone", timeOf(g.from))
		}
		problems = append(problems, dsv.AuditProblem{Node: g.node, Kind: g.kind, Time: timeOf(g.until), Detail: detail})
	}
	return problems
}

func (q *Query) exported(r record) dsv.AuditRecord {
	role := dsv.AuditGateway
	if r.ofHolder() {
		role = dsv.AuditHolder
	}
	return dsv.AuditRecord{
		// The time distinguishes two records that have the same sequence number because a chain was rolled back.
		ID:         fmt.Sprintf("%s-%x-%d-%x", r.node, r.chain[:4], r.Sequence, r.Time),
		Node:       r.node,
		Sequence:   r.Sequence,
		Role:       role,
		Repeats:    r.Repeats,
		AuditFacts: q.facts(r),
	}
}
