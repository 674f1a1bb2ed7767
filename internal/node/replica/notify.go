package replica

import (
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// eventBuffer has room for all events of one transaction: some void COMMITs, and the decision.
const eventBuffer = 8

// Event tells a gateway what an applied record did to its transaction.
type Event struct {
	Tx       dsv.TxID
	Decided  *meta.Decision // nil if the COMMIT was void
	Void     string         // why the COMMIT was void; anybody with the log key may have written it
	Digest   [32]byte       // of the PREPARE in a void COMMIT
	Position dsv.Position
}

// Notifier tells gateways and watchers what was applied.
type Notifier struct {
	partitions *Partitions
	journal    *journal
	lastMount  []atomic.Int64 // by partition: the offset of the newest change of a mount

	mu          sync.Mutex
	subscribers map[dsv.TxID]chan Event
}

func newNotifier(partitions *Partitions) *Notifier {
	return &Notifier{
		partitions:  partitions,
		journal:     newJournal(len(partitions.data), journalSize),
		lastMount:   make([]atomic.Int64, len(partitions.data)),
		subscribers: map[dsv.TxID]chan Event{},
	}
}

// Subscribe returns the events of one transaction from now on, until stop is called. Only the transaction's gateway may
// call it, and must call stop exactly once. If the channel is full, events are dropped, but never the decision.
func (n *Notifier) Subscribe(t dsv.TxID) (events <-chan Event, stop func()) {
	n.partitions.demand.beginWait()
	c := make(chan Event, eventBuffer)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers[t] = c
	return c, func() {
		n.partitions.demand.endWait()
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.subscribers, t)
	}
}

// deliver passes events to their subscribers. It does not block.
func (n *Notifier) deliver(events []Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range events {
		c, followed := n.subscribers[e.Tx]
		if !followed {
			continue
		}
		room := cap(c) - len(c)
		if room > 1 || room == 1 && e.Decided != nil { // The last slot is kept for the decision.
			c <- e
		}
	}
}

// noteCommits remembers what the committed transactions among events have changed.
func (n *Notifier) noteCommits(events []Event) {
	for _, e := range events {
		if e.Decided == nil || e.Decided.Status.State != meta.TxCommitted {
			continue
		}
		for _, op := range e.Decided.Ops {
			n.journal.add(e.Position, op.Path)
			if op.Kind == metapb.OpKind_SET_MOUNT {
				n.lastMount[e.Position.Partition].Store(e.Position.Offset)
			}
		}
	}
}

// StartOffset returns how much of a partition the store had when this replica was opened. The notifier knows only of
// later changes.
func (n *Notifier) StartOffset(p dsv.Partition) int64 { return n.partitions.get(p).startOffset }

// LastChange returns an offset after which this node has applied no change of a namespace. It reads no row.
func (n *Notifier) LastChange(ns dsv.Namespace) int64 {
	p := n.partitions.PartitionOf(ns)
	return max(n.journal.last(p, ns), n.StartOffset(p))
}

// LastMountChange is LastChange for the mounts of a partition.
func (n *Notifier) LastMountChange(p dsv.Partition) int64 {
	return max(n.lastMount[p].Load(), n.StartOffset(p))
}

// ChangedKeys returns the keys of a namespace that were written after an offset, some of them repeatedly. It returns
// false if this node does not remember that far back. It reads no row.
func (n *Notifier) ChangedKeys(ns dsv.Namespace, since int64) (_ []dsv.Key, complete bool) {
	p := n.partitions.PartitionOf(ns)
	if since < n.StartOffset(p) {
		return nil, false
	}
	return n.journal.keys(p, ns, since)
}

// ChangedNamespaces is ChangedKeys for the namespaces of a partition.
func (n *Notifier) ChangedNamespaces(p dsv.Partition, since int64) (_ map[dsv.Namespace]bool, complete bool) {
	if since < n.StartOffset(p) {
		return nil, false
	}
	return n.journal.namespaces(p, since)
}
