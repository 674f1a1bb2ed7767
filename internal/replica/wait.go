package replica

import (
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/wire"
)

// Event tells a coordinator what a record did to its transaction, after it is applied.
type Event struct {
	Tx       dsv.TxID
	Void     string   // why a COMMIT was void; anybody with the log key may have written it
	Digest   [32]byte // of its PREPARE
	Decided  *meta.Decision
	Position dsv.Position
}

// waiters passes events to the coordinator of each transaction.
type waiters struct {
	mu sync.Mutex
	tx map[dsv.TxID]chan Event
}

// eventBuffer has room for all events of one transaction: void COMMITs and the decision.
const eventBuffer = 8

// Follow returns the events of one transaction from now on, until stop is called. Only its coordinator may call it.
// If the channel's buffer is full, events are dropped, but never the decision.
func (r *Replica) Follow(t dsv.TxID) (events <-chan Event, stop func()) {
	c := make(chan Event, eventBuffer)
	w := r.wait
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tx[t] = c
	return c, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.tx, t)
	}
}

func (w *waiters) publish(events []Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range events {
		c := w.tx[e.Tx]                                                         // nil has no room
		if room := cap(c) - len(c); room > 1 || room == 1 && e.Decided != nil { // the last place is kept for the decision
			c <- e
		}
	}
}

// Stopped is closed when the replica has failed or is closed.
func (r *Replica) Stopped() <-chan struct{} { return r.life.Done() }

// ErrStopped is returned when the replica stops while a caller waits.
var ErrStopped = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "this node has stopped"}

// WaitApplied waits until the record at pos is applied here. While this node applies no
// records, it does not wait and returns the error of Stuck.
func (r *Replica) WaitApplied(ctx context.Context, pos dsv.Position) error {
	if err := r.Stuck(); err != nil && r.Applied(pos.Partition) < pos.Offset {
		return err
	}
	return r.await(ctx, r.part(pos.Partition), pos.Offset)
}

// await waits until an offset is applied, also while this node applies no records.
func (r *Replica) await(ctx context.Context, p *part, offset int64) error {
	for next := p.behind(offset); next != nil; next = p.behind(offset) {
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		case <-r.life.Done():
			return ErrStopped
		}
	}
	return nil
}

// Applied returns the newest applied offset of a partition, -1 before the first.
func (r *Replica) Applied(p dsv.Partition) int64 { return r.part(p).headNow().Offset }

// Head returns the position and the clocks of a partition, as applied here.
func (r *Replica) Head(p dsv.Partition) meta.Head { return r.part(p).headNow() }

// Age returns how long ago, at least, the partition's clock E was at e. It also counts the
// time since the newest record, so it grows while the partition is quiet.
func (r *Replica) Age(p dsv.Partition, e int64) time.Duration {
	return time.Duration(r.Head(p).E-e)*time.Microsecond + r.Idle(p)
}

// Lag returns how old a local answer may be: 0, or the time since the newest record was
// applied, 1 ms at least, if the log does not answer or takes no records, or this node does not apply it, or has not
// read it to its end since the start, or lacks what k others had seconds ago.
func (r *Replica) Lag(p dsv.Partition) time.Duration {
	pt := r.part(p)
	if !r.Behind(p) && pt.complete.Load() && !r.cfg.Log.Silent(p) && !r.cfg.Log.Blocked(p) && pt.diverged.Load() == nil && r.stuck.Load() == nil {
		return 0
	}
	idle := r.Idle(p) // since the start at most
	if t := pt.headNow().T; t > 0 {
		idle = max(idle, time.Since(time.UnixMicro(t)))
	}
	return max(idle, time.Millisecond)
}

// Behind reports whether this node lacks what k others had seconds ago, as at a leader that was deposed.
func (r *Replica) Behind(p dsv.Partition) bool {
	pt := r.part(p)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.others.toApply.missed(pt.head.Offset)
}

// MaxChanges is the number of secrets whose newest change is remembered.
const MaxChanges = 64

// noteChanges remembers the newest change of the secrets that were changed last here.
func (r *Replica) noteChanges(e Event) {
	for i, o := range e.Decided.Ops {
		res := e.Decided.Status.Results[i]
		if res.Unchanged || o.Kind == metapb.OpKind_DESTROY && res.ValidToUs == 0 {
			continue // which version is live stays the same
		}
		r.changes.Add(o.Path, &wire.Change{Namespace: o.Path.NS.String(), Key: o.Path.Key.String(), Version: res.Version,
			Live: res.ValidToUs == 0, ValidFromUs: res.ValidFromUs, ValidToUs: res.ValidToUs, Offset: e.Position.Offset})
	}
}

// RecentChanges returns the newest changes that were applied here, one per key. The caller must not change them.
func (r *Replica) RecentChanges() []*wire.Change { return r.changes.Values() }

// Touched returns an offset after which this node has applied no change of a namespace. It reads no row.
func (r *Replica) Touched(ns dsv.Namespace) int64 {
	return max(r.touched(ns).Load(), r.part(r.PartitionOf(ns)).first)
}

// touchSeed is random, so that nobody can choose a namespace whose watch shows the writes to a foreign one.
var touchSeed = maphash.MakeSeed()

// touched is shared by some namespaces of one partition.
func (r *Replica) touched(ns dsv.Namespace) *atomic.Int64 {
	return &r.part(r.PartitionOf(ns)).touched[byte(maphash.String(touchSeed, ns.String()))]
}
