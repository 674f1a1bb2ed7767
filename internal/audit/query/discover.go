package query

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// maxHoldings is more than an honest member has.
const maxHoldings = 2 * audit.MaxCopies

// source is a chain, or a copy of one, at a member.
type source struct {
	*auditpb.Holding
	name   audit.ChainName
	member dsv.NodeID
	isCopy bool

	damaged bool // it could not read some records
	deleted bool // it was surplus, and was deleted after discoverChains
	checked checkResult
}

// knownChain is a chain of which a member has records or a head.
type knownChain struct {
	name    audit.ChainName
	current *source // nil unless its node answers, and appends to it
	sources []*source
	head    *auditpb.Head // the newest one, or nil
}

// began returns when the chain began, or else a time at which it existed.
func (c *knownChain) began() int64 {
	if len(c.sources) == 0 {
		return c.head.GetTime()
	}
	return c.sources[0].Began
}

// discoverChains finds out which chains exist, and which sources to query for their records. heads are further heads
// that the caller knows. Afterwards the chains of a node are sorted by time, and its current one is the last.
func (q *Query) discoverChains(ctx context.Context, heads []*auditpb.Head) {
	inventories := make([]*auditpb.Response, len(q.members))
	lists.Parallel(q.members, func(i int, member dsv.NodeID) { inventories[i] = q.inventory(ctx, member) })
	nodes := slices.Concat(q.members, q.cfg.Cluster.Removed())
	known := map[audit.ChainName]*knownChain{}
	chainOf := func(name audit.ChainName) *knownChain {
		if known[name] == nil && name.Valid() && slices.Contains(nodes, name.Node) {
			known[name] = &knownChain{name: name}
			q.chains = append(q.chains, known[name])
		}
		return known[name]
	}
	for i, inventory := range inventories {
		for index, h := range inventory.GetHoldings() {
			c := chainOf(audit.NameOf(h.Name))
			if c == nil {
				continue
			}
			s := &source{Holding: proto.CloneOf(h), name: c.name, member: q.members[i], isCopy: index > 0}
			c.sources = append(c.sources, s)
			if !s.isCopy {
				c.current = s
			}
		}
		heads = append(heads, inventory.GetHeads()...)
		q.expiredUntil[q.members[i]] = inventory.GetExpiredUntil()
	}
	for _, h := range heads {
		if c := chainOf(audit.NameOfHead(h)); c != nil && h.Sequence > c.head.GetSequence() {
			c.head = h
		}
	}
	last := map[bool]int{true: 1}
	slices.SortFunc(q.chains, func(a, b *knownChain) int {
		return cmp.Or(
			cmp.Compare(a.name.Node, b.name.Node),
			cmp.Compare(last[a.current != nil], last[b.current != nil]),
			cmp.Compare(a.began(), b.began()),
		)
	})
	for _, c := range q.chains {
		q.sources = append(q.sources, lists.FilterMap(c.sources, func(s *source) (*source, bool) { return s, c.needs(s) })...)
	}
}

// needs reports whether a source may have records that the chain's own node lacks. Of a chain that has ended, every
// copy is asked, so that a member cannot hide the records in its copy.
func (c *knownChain) needs(s *source) bool {
	return c.current == nil || s == c.current || c.current.Forked || s.Since < c.current.Since
}

// inventory fetches a member's inventory, whose first holding is the member's own chain. It returns nil on failure.
func (q *Query) inventory(ctx context.Context, member dsv.NodeID) *auditpb.Response {
	request := &auditpb.Request{Question: &auditpb.Request_Inventory{Inventory: &auditpb.Inventory{}}}
	response := q.queryMember(ctx, member, request, nil)
	if response == nil {
		return nil
	}
	if n := len(response.Holdings); n > 0 && n <= maxHoldings {
		if own := audit.NameOf(response.Holdings[0].Name); own.Valid() && own.Node == member {
			return response
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.silent[member] = dsv.Invalid("inventory", "is malformed")
	return nil
}

func (q *Query) chain(name audit.ChainName) *knownChain {
	for _, c := range q.chains {
		if c.name == name {
			return c
		}
	}
	return nil
}

func (q *Query) chainsOf(node dsv.NodeID) []*knownChain {
	return lists.FilterMap(q.chains, func(c *knownChain) (*knownChain, bool) { return c, c.name.Node == node })
}

// hasEnded reports whether a chain's node is known to have stopped appending to it.
func (q *Query) hasEnded(c *knownChain) bool {
	return c.current == nil && (q.reachable(c.name.Node) || !slices.Contains(q.members, c.name.Node))
}

// usable returns the sources of a chain that have answered all requests.
func (q *Query) usable(c *knownChain) []*source {
	return lists.FilterMap(c.sources, func(s *source) (*source, bool) { return s, q.reachable(s.member) && !s.deleted })
}

// bestSource returns the chain at its own node, or else the copy that goes furthest. It is nil if none answers.
func (q *Query) bestSource(c *knownChain) *source {
	usable := q.usable(c)
	if len(usable) == 0 {
		return nil
	}
	if slices.Contains(usable, c.current) {
		return c.current
	}
	return slices.MaxFunc(usable, func(a, b *source) int {
		return cmp.Or(
			cmp.Compare(a.Last, b.Last),
			cmp.Compare(a.Bounds.GetCompleteAt(), b.Bounds.GetCompleteAt()),
			cmp.Compare(b.Since, a.Since),
		)
	})
}
