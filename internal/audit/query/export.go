package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/lists"
)

// Export returns up to limit records of each member, in the order of its chain. after is the Cursor of an earlier
// page, or empty. Records are not joined, because a member that is away would hold up all others.
func (q *Query) Export(ctx context.Context, f dsv.AuditFilter, after string, limit int) (dsv.AuditRecords, error) {
	var cursor auditpb.Cursor
	if err := decodeCursor(after, &cursor); err != nil {
		return dsv.AuditRecords{}, err
	}
	// The bookmarks of other nodes than the members stay: this node may not have heard of a new member yet.
	bookmarks := map[dsv.NodeID]*auditpb.Bookmark{}
	for _, b := range cursor.Bookmarks {
		bookmarks[dsv.NodeID(b.Node)] = b
	}
	responses := make([]*auditpb.Response, len(q.members))
	lists.AtOnce(q.members, func(i int, node dsv.NodeID) {
		question := &auditpb.Export{Filter: encodeFilter(f), After: bookmarks[node], Limit: uint32(limit)}
		responses[i] = q.ask(ctx, node, &auditpb.Request{Question: &auditpb.Request_Export{Export: question}})
	})

	page := dsv.AuditRecords{Records: []dsv.AuditRecord{}, Silent: []dsv.NodeID{}, Gaps: []dsv.AuditProblem{}}
	for i, response := range responses {
		node := q.members[i]
		bookmark := response.GetBookmark()
		if len(bookmark.GetChain()) != chainIDSize || len(response.Records) > limit {
			page.Silent = append(page.Silent, node)
			continue
		}
		for _, r := range response.Records {
			page.Records = append(page.Records, q.exported(record{r, node}, bookmark.Chain))
		}
		page.Gaps = append(page.Gaps, problemsOf(node, response)...)
		page.More = page.More || response.More
		bookmark.Node = string(node)
		bookmarks[node] = bookmark
	}
	cursor.Bookmarks = q.newestBookmarks(bookmarks)
	page.Cursor = encodeCursor(&cursor)
	return page, ctx.Err()
}

const (
	chainIDSize = 16
	// maxFormer bounds the bookmarks of nodes that are no members, so that a cursor does not grow for ever.
	maxFormer = 4
)

func (q *Query) newestBookmarks(all map[dsv.NodeID]*auditpb.Bookmark) (kept []*auditpb.Bookmark) {
	var former []*auditpb.Bookmark
	for _, node := range sortedNodes(all) {
		if slices.Contains(q.members, node) {
			kept = append(kept, all[node])
		} else {
			former = append(former, all[node])
		}
	}
	slices.SortStableFunc(former, func(a, b *auditpb.Bookmark) int { return cmp.Compare(b.Time, a.Time) })
	return append(kept, former[:min(len(former), maxFormer)]...)
}

func (q *Query) exported(r record, chain []byte) dsv.AuditRecord {
	role := dsv.AuditGateway
	if r.ofHolder() {
		role = dsv.AuditHolder
	}
	return dsv.AuditRecord{
		// The time tells two records apart that have one number because a chain was set back.
		ID:         fmt.Sprintf("%s-%x-%d-%x", r.node, chain[:4], r.Sequence, r.Time),
		Node:       r.node,
		Sequence:   r.Sequence,
		Role:       role,
		Repeats:    r.Repeats,
		AuditFacts: q.facts(r),
	}
}
