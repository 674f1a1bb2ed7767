package audit

import (
	"bytes"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
)

// ChainName names a chain. A node begins a new one with each new disk.
type ChainName struct {
	Node dsv.NodeID // the node that wrote the records
	ID   string     // raw bytes
}

// NameOf returns the name in a message, which may be nil.
func NameOf(m *auditpb.ChainName) ChainName {
	return ChainName{dsv.NodeID(m.GetNode()), string(m.GetChain())}
}

// NameOfHead returns the name of a head's chain.
func NameOfHead(h *auditpb.Head) ChainName { return ChainName{dsv.NodeID(h.Node), string(h.Chain)} }

// Message is the reverse of NameOf.
func (n ChainName) Message() *auditpb.ChainName {
	return &auditpb.ChainName{Node: string(n.Node), Chain: []byte(n.ID)}
}

// Valid reports whether the name is well-formed.
func (n ChainName) Valid() bool {
	_, err := dsv.ParseNodeID(string(n.Node))
	return err == nil && len(n.ID) == len(chain.Head{}.Chain)
}

// IsComplete reports whether a holding has the last record of its chain: the chain's node had served nothing after it.
func IsComplete(h *auditpb.Holding) bool { return h.Last > 0 && h.Bounds.GetCompleteAt() == h.Last }

// storedChain is a chain on this node's disk: its own, or a copy. An inventory describes it as an auditpb.Holding.
type storedChain struct {
	name   ChainName
	chain  *chain.Chain
	bounds *auditpb.Bounds
}

func (h *storedChain) holding() *auditpb.Holding {
	extent, head := h.chain.Extent(), h.chain.Durable()
	return &auditpb.Holding{
		Name:    h.name.Message(),
		Bounds:  h.bounds,
		Began:   extent.Began,
		Since:   extent.Since,
		Dropped: extent.Dropped,
		Newest:  head.Time,
		Oldest:  extent.Oldest,
		Last:    head.Sequence,
		Hash:    head.Hash[:],
	}
}

func (l *Log) ownName() ChainName { return l.nameOf(l.writer.chain.Load()) }

func (l *Log) nameOf(own *chain.Chain) ChainName {
	oldest, _, _ := own.Span()
	return ChainName{l.cfg.Node, string(oldest.Chain[:])}
}

// ownChain returns the chain to which this node appends.
func (l *Log) ownChain(cluster Cluster) *storedChain {
	c := l.writer.chain.Load()
	name := l.nameOf(c)
	bounds := l.periodsAsBounds()
	bounds.First = l.originOf(name, c.Extent().Began, cluster).first
	bounds.LongFolds = l.folds.longPeriod()
	return &storedChain{name: name, chain: c, bounds: bounds}
}

func (l *Log) inventory(cluster Cluster, q *auditpb.Inventory) *auditpb.Response {
	if q.Asker != nil && !l.sender.isLive(NameOf(q.Asker)) {
		l.sender.stale.Store(true)
	}
	own := l.ownChain(cluster)
	r := &auditpb.Response{
		Holdings:    []*auditpb.Holding{own.holding()},
		Heads:       slices.Collect(maps.Values(l.witness.newestHeads())),
		TakesCopies: l.acceptsCopies(),

		ExpiredUntil: l.expiredUntil.Load(),
	}
	r.Heads = append(r.Heads, l.witness.earlierRuns(NameOf(q.Asker))...)
	r.Holdings[0].Forked = l.sender.forked.Load()
	for _, h := range l.copies.all() {
		r.Holdings = append(r.Holdings, h.holding())
	}
	if head := own.chain.Durable(); head.Sequence > 0 {
		r.Heads = append(r.Heads, l.sign(head))
	}
	return r
}

// originFile has the id of the node's chain, and then a byte that is 1 if this is the node's first chain.
const originFile = "origin"

// origin says whether a chain is the node's first, so that the node served nothing before it began. This is decided
// once and saved, because in the Kafka log a later move of the store looks like a new disk.
type origin struct {
	name  ChainName
	first bool
	saved bool
}

// MarkStoreUsed tells the audit log that the node's store was not empty at start. If a new chain begins all the same,
// earlier records are missing: after a restore, or an upgrade from a release without an audit log. Call it before Open.
func (l *Log) MarkStoreUsed() { l.usedStore = true }

// IsFirstChain decides whether a chain is the node's first, if that was not saved when the chain began. Since then, a
// store move, a new root key or a kill on a SQL store may have looked like a new disk in the Kafka log. But a chain
// that is older than every secret has missed no read.
func IsFirstChain(cluster Cluster, node dsv.NodeID, began int64) (first, known bool) {
	original, known := cluster.HasOriginalStore(node)
	if original || !known {
		return original, known
	}
	written, known := cluster.FirstWrite()
	return known && began < written, known
}

// originOf returns the origin of the node's chain, and decides it if necessary. It does no file I/O.
func (l *Log) originOf(name ChainName, began int64, cluster Cluster) origin {
	before := l.origin.Load()
	if before != nil && before.name == name {
		return *before
	}
	decided := origin{name: name}
	known := true
	switch {
	case before != nil: // The node had another chain.
	case !l.startedEmpty.Load():
		decided.first, known = IsFirstChain(cluster, l.cfg.Node, began)
	case !l.usedStore:
		decided.first, known = cluster.HasOriginalStore(l.cfg.Node)
	}
	if known {
		l.origin.CompareAndSwap(before, &decided)
	}
	return decided
}

func (l *Log) loadOrigin() error {
	content, err := l.loadSealed(originFile, l.keys.all()...)
	if len(content) > 0 {
		id, flag := content[:len(content)-1], content[len(content)-1:]
		stored := &origin{name: ChainName{l.cfg.Node, string(id)}, first: bytes.Equal(flag, []byte{1}), saved: true}
		l.origin.CompareAndSwap(nil, stored)
	}
	return err
}

// saveOrigin writes the origin to its file. After a failure, the next call tries again.
func (l *Log) saveOrigin() {
	o := l.origin.Load()
	if o == nil || o.saved || !l.acceptsCopies() {
		return
	}
	content := []byte(o.name.ID + "\x00")
	if o.first {
		content[len(content)-1] = 1
	}
	if l.storeSealed(originFile, l.keys.all()[0], content) == nil {
		l.origin.CompareAndSwap(o, &origin{name: o.name, first: o.first, saved: true})
	}
}
