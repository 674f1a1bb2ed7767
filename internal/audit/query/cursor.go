package query

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// maxUnknown bounds the bookmarks of chains that no member knows, and the gaps that were reported, so that a cursor
// does not grow for ever.
const maxUnknown = 32

// recentChains is how many of a node's last chains keep their bookmarks in any case, since their disks may come back.
const recentChains = 4

// cursor is how far an export has come.
//
// Earlier releases refuse a cursor with other fields than bookmarks, and keep one bookmark for each name. So only the
// bookmark of a node's current chain has its plain name. All others add a slash and a number, and one without a chain
// stands for a gap that was reported or, if it has a sequence number, for an entry of exportedUntil.
type cursor struct {
	bookmarks     map[audit.ChainName]*auditpb.Bookmark
	reported      map[gapEnd]bool
	exportedUntil map[dsv.NodeID]int64 // Ended chains that began up to this time, and have no bookmark, are fully exported.
}

type gapEnd struct {
	node  dsv.NodeID
	until int64
}

// advanceUnrecorded notes a period in which a node could not record, and reports whether the export has yet to report
// it. Such a gap grows while the fault lasts, and there may be many. So the cursor has only the latest end for each
// node, under a name that no node can have.
func (c *cursor) advanceUnrecorded(g gap) (unreported bool) {
	latest := gapEnd{g.node + " " + dsv.AuditUnrecorded, g.until}
	unreported = true
	for end := range c.reported {
		if end.node == latest.node {
			unreported = end.until <= g.from
			latest.until = max(latest.until, end.until)
			delete(c.reported, end)
		}
	}
	c.reported[latest] = true
	return unreported
}

func parseCursor(text string) (*cursor, error) {
	var stored auditpb.Cursor
	if err := decodeCursor(text, &stored); err != nil {
		return nil, err
	}
	c := &cursor{bookmarks: map[audit.ChainName]*auditpb.Bookmark{}, reported: map[gapEnd]bool{}}
	c.exportedUntil = map[dsv.NodeID]int64{}
	for _, b := range stored.Bookmarks {
		node, _, _ := strings.Cut(b.Node, "/")
		name := audit.ChainName{Node: dsv.NodeID(node), ID: string(b.Chain)}
		if name.ID == "" && b.Sequence > 0 {
			c.exportedUntil[name.Node] = b.Time
		} else if name.ID == "" {
			c.reported[gapEnd{name.Node, b.Time}] = true
		} else if b.Sequence >= c.bookmarks[name].GetSequence() {
			c.bookmarks[name] = b
		}
	}
	return c, nil
}

// heads returns the bookmarks as evidence of how far each chain went.
func (c *cursor) heads() (heads []*auditpb.Head) {
	for name, b := range c.bookmarks {
		heads = append(heads, &auditpb.Head{Node: string(name.Node), Chain: b.Chain, Sequence: b.Sequence, Time: b.Time})
	}
	return heads
}

func (c *cursor) fullyExported(known *knownChain) bool {
	upTo, ok := c.exportedUntil[known.name.Node]
	return ok && known.current == nil && c.bookmarks[known.name] == nil && known.began() <= upTo
}

// compactCursor replaces the bookmarks of old, fully exported chains with one time for each node. A cursor must fit
// into a URL, and a node without a volume begins a chain at each start.
func (q *Query) compactCursor(c *cursor) {
	if len(q.silent) > 1 { // They may have both copies of a chain.
		return
	}
	for _, node := range slices.Concat(q.members, q.cfg.Cluster.Removed()) {
		chains := q.chainsOf(node)
		for _, known := range chains[:max(0, len(chains)-recentChains)] {
			best := q.bestSource(known)
			if c.fullyExported(known) || best == nil && len(q.silent) == 0 {
				continue
			}
			exported := c.bookmarks[known.name].GetSequence()
			if best == nil || exported < best.Last || len(q.silent) > 0 && !audit.IsComplete(best.Holding) {
				break
			}
			if known.began() > time.Now().UnixMicro() { // Its clock was wrong, so later chains may seem to be older.
				break
			}
			c.exportedUntil[node] = max(c.exportedUntil[node], known.began())
			if exported == best.Last {
				delete(c.bookmarks, known.name)
			}
		}
	}
}

// encode returns the cursor as text. It also keeps the bookmarks of chains that nobody has listed, since this node may
// not know a new member yet, and an unreachable member may have a copy. They are dropped once their chain must have
// expired, or when there are too many.
func (q *Query) encode(c *cursor) string {
	var stored auditpb.Cursor
	var unknown []*auditpb.Bookmark
	expiry := time.Now().Add(-q.cfg.Keep).UnixMicro()
	names := slices.SortedFunc(maps.Keys(c.bookmarks), func(a, b audit.ChainName) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	for i, name := range names {
		b := c.bookmarks[name]
		known := q.chain(name)
		switch {
		case known != nil && known.current != nil:
			b.Node = string(name.Node)
		case known != nil && q.hasEnded(known):
			b.Node = fmt.Sprint(name.Node, "/", i)
		}
		switch {
		case known != nil && (len(known.sources) > 0 || !q.hasEnded(known)):
			stored.Bookmarks = append(stored.Bookmarks, b)
		case b.Time > expiry || len(q.silent) > 0:
			unknown = append(unknown, b)
		}
	}
	for _, node := range sortedNodes(c.exportedUntil) {
		b := &auditpb.Bookmark{Node: string(node) + "/passed", Sequence: 1, Time: c.exportedUntil[node]}
		stored.Bookmarks = append(stored.Bookmarks, b)
	}
	for end := range c.reported {
		if end.until > expiry-maxSkew {
			unknown = append(unknown, &auditpb.Bookmark{Node: string(end.node) + "/", Time: end.until})
		}
	}
	slices.SortFunc(unknown, func(a, b *auditpb.Bookmark) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.Node, b.Node))
	})
	stored.Bookmarks = append(stored.Bookmarks, unknown[:min(len(unknown), maxUnknown)]...)
	return encodeCursor(&stored)
}
