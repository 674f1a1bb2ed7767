package replica

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

const (
	// eventBuffer has room for all events of one transaction: some void COMMITs, and the decision.
	eventBuffer = 8
	// changeSlots is how many slots the namespaces of a partition share. A cluster may have only one partition.
	changeSlots = 4096
)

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
	lastChange [][changeSlots]atomic.Int64 // by partition and by the hash of a namespace: the offset of the newest commit

	mu          sync.Mutex
	subscribers map[dsv.TxID]chan Event
}

func newNotifier(partitions *Partitions) *Notifier {
	return &Notifier{
		partitions:  partitions,
		lastChange:  make([][changeSlots]atomic.Int64, len(partitions.data)),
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

// noteCommits remembers which namespaces the committed transactions among events have changed.
func (n *Notifier) noteCommits(events []Event) {
	for _, e := range events {
		if e.Decided != nil && e.Decided.Status.State == meta.TxCommitted {
			n.changeSlot(e.Decided.NS).Store(e.Position.Offset)
		}
	}
}

// LastChange returns an offset after which this node has applied no change of a namespace. It reads no row.
func (n *Notifier) LastChange(ns dsv.Namespace) int64 {
	return max(n.changeSlot(ns).Load(), n.partitions.get(n.partitions.PartitionOf(ns)).startOffset)
}

// changeSeed is random, so that nobody can choose a namespace whose watch reveals the writes to somebody else's.
var changeSeed = maphash.MakeSeed()

// changeSlot returns the slot with the offset of a namespace's last change. Several namespaces of a partition may share
// it.
func (n *Notifier) changeSlot(ns dsv.Namespace) *atomic.Int64 {
	return &n.lastChange[n.partitions.PartitionOf(ns)][maphash.String(changeSeed, ns.String())%changeSlots]
}
