package replica

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// While a change is not confirmed, the backoff between two polls doubles from minBackoff up to maxBackoff.
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
	// pollTimeout is how long a member may take to respond. The current backoff is added to it, because the member may
	// be far away.
	pollTimeout = 300 * time.Millisecond
	// confirmTimeout is the longest that Prepare waits for a holder change to be confirmed.
	confirmTimeout = time.Second
)

// ErrHoldersUnconfirmed refuses to acknowledge a PREPARE while a holder change is not confirmed.
var ErrHoldersUnconfirmed = retryLater("a disk, a member or a key has changed, and too few nodes have confirmed that: " +
	"dsvctl status shows which are down or slow. Start those, or replace them")

// holderTracker learns when enough members have applied a holder change: a change of a partition's holders, or of their
// stores.
//
// The process of a replaced store may run on for a while, and answer readers that have not seen the replacement
// either. So after a change a store acknowledges nothing until the change is confirmed: at most k-1 of the stores
// that were current before the change have not applied it. Any k answers then include one that names the change.
type holderTracker struct {
	*env
	tasks      *Tasks
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity

	confirmed []atomic.Int64 // by partition: all changes up to this offset are confirmed
	changed   chan struct{}  // is signaled after a change
}

func newHolderTracker(e *env, tasks *Tasks, db *Database, partitions *Partitions, identity *StoreIdentity) *holderTracker {
	return &holderTracker{
		env:        e,
		tasks:      tasks,
		db:         db,
		partitions: partitions,
		identity:   identity,
		confirmed:  make([]atomic.Int64, len(partitions.data)),
		changed:    make(chan struct{}, 1),
	}
}

// load reads what was confirmed in the partition p, which has the given head.
func (o *holderTracker) load(tx store.Txn, head meta.Head, p dsv.Partition) error {
	row, err := store.Value(tx, state.HoldersConfirmedKey(p))
	if err != nil || row == nil {
		return err
	}
	if len(row) != 8 {
		return state.ErrRow
	}
	// The row may be ahead, if it belongs to a snapshot that was dropped since.
	o.confirmed[p].Store(min(int64(binary.BigEndian.Uint64(row)), head.HoldersChangedAt))
	return nil
}

// headApplied wakes run if a head has a change that is not confirmed. It does not block.
func (o *holderTracker) headApplied(h meta.Head) {
	if h.Partition == commitlog.Control || h.HoldersChangedAt <= o.confirmed[h.Partition].Load() {
		return
	}
	select {
	case o.changed <- struct{}{}:
	default:
	}
}

func (o *holderTracker) anyUnconfirmed() bool {
	return slices.ContainsFunc(o.partitions.data, func(p *partitionState) bool {
		return p.currentHead().HoldersChangedAt > o.confirmed[p.id].Load()
	})
}

func (o *holderTracker) detectUnconfirmed() *health.Finding {
	if !o.anyUnconfirmed() {
		return nil
	}
	return health.HoldersUnconfirmed.Because(ErrHoldersUnconfirmed)
}

// await waits until every change that is applied here now is confirmed. It does not wait for later changes, or a
// node that joins again and again would keep all others from writing. That is safe, because what is staged is on
// the disk before this store applies them.
func (o *holderTracker) await(ctx context.Context, p dsv.Partition) error {
	newest := o.partitions.Head(p).HoldersChangedAt
	deadline := time.Now().Add(confirmTimeout)
	for newest > o.confirmed[p].Load() {
		if !sleep.For(ctx, 5*time.Millisecond) || time.Now().After(deadline) {
			return ErrHoldersUnconfirmed
		}
	}
	return nil
}

// run polls the other members after each change, until the change is confirmed.
func (o *holderTracker) run(ctx context.Context, peers Peers) {
	pause := minBackoff
	for {
		var again <-chan time.Time
		if o.anyUnconfirmed() {
			if err := o.poll(ctx, peers, pollTimeout+pause); err != nil && ctx.Err() == nil {
				o.logger.Warn("what is known of new stores could not be stored; this node tries again", "err", err)
			}
			again = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-o.changed:
			pause = minBackoff
		case <-again:
			pause = min(2*pause, maxBackoff)
		}
	}
}

// holderPoll is the state of a poll for one partition: its newest change, and the holders and stores after that change.
// A holder that leaves during the poll still counts in it.
type holderPoll struct {
	newest    int64
	holders   []dsv.NodeID
	stores    map[dsv.NodeID]meta.Store
	responses map[dsv.NodeID]*wire.HolderChanges // so far
}

// poll asks all members once, and stores what is confirmed as their answers come.
func (o *holderTracker) poll(ctx context.Context, peers Peers, limit time.Duration) error {
	pollCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	polls := make([]holderPoll, len(o.partitions.data))
	for i, p := range o.partitions.data {
		// The head, the CONFIG and the stores are read in this order. See applier.publish.
		polls[i].newest = p.currentHead().HoldersChangedAt
		if conf := p.conf.Load(); conf != nil {
			polls[i].holders = conf.Holders[p.id]
		}
		polls[i].stores = *p.stores.Load()
		polls[i].responses = map[dsv.NodeID]*wire.HolderChanges{}
	}

	type answer struct {
		node    dsv.NodeID
		changes []*wire.HolderChanges // nil, or one for each partition
	}
	members := o.partitions.Config().Members
	answers := make(chan answer, len(members))
	for _, m := range members {
		if m == o.node {
			answers <- answer{m, o.report()}
			continue
		}
		o.tasks.Go(func() {
			info, err := peers.Info(pollCtx, m)
			if err != nil || len(info.GetHolderChanges()) != len(polls) {
				info = nil
			}
			answers <- answer{m, info.GetHolderChanges()}
		})
	}

	for range members {
		select {
		case a := <-answers:
			for i, changes := range a.changes {
				polls[i].responses[a.node] = changes
			}
		case <-pollCtx.Done():
			return nil
		}
		if err := o.storeConfirmed(ctx, polls); err != nil || !o.anyUnconfirmed() {
			return err
		}
	}
	return nil
}

// report returns this node's answer to a poll, for each partition.
func (o *holderTracker) report() []*wire.HolderChanges {
	var report []*wire.HolderChanges
	for _, p := range o.partitions.data {
		change := &wire.HolderChanges{Applied: -1, Known: o.confirmed[p.id].Load()}
		head := p.currentHead() // The stores, which are read afterwards, are then at least as new.
		if s := o.partitions.StoreOf(p.id, o.node); s.ID == o.identity.ID() {
			change.Applied = head.HoldersChangedAt
			change.Since = s.Since
		}
		report = append(report, change)
	}
	return report
}

// Unjoined reports whether a member has reported that a partition lacks the JOIN of its store, as it does after a
// crash. It then neither confirms reads nor acknowledges writes there. The report may be nil.
func Unjoined(report *wire.Info, p dsv.Partition) bool {
	changes := report.GetHolderChanges()
	return int(p) < len(changes) && changes[p].GetApplied() < 0
}

// storeConfirmed durably notes what the answers so far confirm, and then publishes it.
func (o *holderTracker) storeConfirmed(ctx context.Context, polls []holderPoll) error {
	advanced := map[dsv.Partition]int64{}
	members := o.partitions.Config().Members
	for _, p := range o.partitions.data {
		before := o.confirmed[p.id].Load()
		if at := polls[p.id].confirmedUpTo(before, members, o.quorum.K); at > before {
			advanced[p.id] = at
		}
	}
	if len(advanced) == 0 {
		return nil
	}
	err := o.db.update(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		for p, at := range advanced {
			if err := tx.Put(state.HoldersConfirmedKey(p), binary.BigEndian.AppendUint64(nil, uint64(at))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for p, at := range advanced {
		o.confirmed[p].Store(at)
	}
	return nil
}

// confirmedUpTo returns the offset up to which all changes are confirmed, given that those up to known are. If any
// member reports the newest change as confirmed, that is enough. Otherwise it counts the stores that could still
// answer a read without naming the change:
//
// A holder is "behind" if it has not reported the newest change. A store is "replaced" if it was retired or replaced
// after the last confirmed change: its process may still run and cannot be asked, and its successor cannot speak for
// it. While that successor has not reported later changes, the holder counts as behind instead.
//
// The change is confirmed if the two counts add up to less than k. It is also confirmed if no holder is behind, because
// otherwise replacing k stores at once would block writes for ever.
func (q holderPoll) confirmedUpTo(known int64, members []dsv.NodeID, k int) int64 {
	for _, m := range members {
		known = max(known, q.responses[m].GetKnown())
	}
	if known >= q.newest {
		return q.newest // No more than this node has applied, because a lying member could name any offset.
	}
	behind, replaced := 0, 0
	for m, s := range q.stores { // A node without a store answers no read.
		if s.Retired {
			if s.Since > known {
				replaced++
			}
			continue
		}
		if !slices.Contains(q.holders, m) { // Readers ask only holders, and no learners.
			continue
		}
		answer := q.responses[m]
		applied := answer != nil && answer.Applied >= q.newest
		switch {
		case applied && answer.Since <= known:
		case s.Since > known && (applied || s.Since == q.newest):
			replaced++
		default:
			behind++
		}
	}
	if behind > 0 && behind+replaced >= k {
		return known
	}
	return q.newest
}
