package replica

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// The process of a replaced store may run on for a while, and answer readers that have not seen
// the replacement either. So after a change of owners a store acknowledges nothing until the
// change is known. "Known" means that at most k-1 of the stores that were in force before the
// change have not applied it. Any k answers then include one that names the change.

// Ask asks another member about its copy.
type Ask func(context.Context, dsv.NodeID) (*wire.Info, error)

const (
	askAgain   = 50 * time.Millisecond  // while too few others have applied a change: after twice as long each time,
	askRarely  = time.Second            // up to this
	askFor     = 300 * time.Millisecond // one may take this long to answer, and that pause on top: it may be far
	ownersWait = time.Second            // how long a stage waits for it at most
)

// ErrOwners refuses to acknowledge a stage.
var ErrOwners = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
	Detail: "a disk, a member or a key has changed, and too few nodes say that they have read that: dsvctl status shows which are off or slow. Start those, or replace them"}

func (r *Replica) ownersUnknown() bool {
	return slices.ContainsFunc(r.parts, func(p *part) bool { return p.headNow().OwnersChangedAt > p.ownersConfirmedAt.Load() })
}

// awaitOwners waits until every change of owners that is applied here is known. It does not wait for
// later ones, or a node that joins again and again would keep all others from writing: what is
// staged is on the disk before this store applies them.
func (r *Replica) awaitOwners(ctx context.Context, p *part) error {
	newest := p.headNow().OwnersChangedAt
	for end := time.Now().Add(ownersWait); newest > p.ownersConfirmedAt.Load(); {
		if !sleep.For(ctx, 5*time.Millisecond) || time.Now().After(end) {
			return ErrOwners
		}
	}
	return nil
}

// ownersLoop asks the other members after each change of owners, until it is known.
func (r *Replica) ownersLoop(ctx context.Context, ask Ask) {
	for pause := askAgain; ; {
		var again <-chan time.Time
		if r.ownersUnknown() {
			if err := r.learnOwners(ctx, ask, askFor+pause); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("what is known of new stores could not be stored; this node tries again", "err", err)
			}
			again = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.ownersChanged:
			pause = askAgain
		case <-again:
			pause = min(2*pause, askRarely)
		}
	}
}

// asked is what the others are asked about in one partition: the newest change of owners, and who owns
// the partition and which stores are in force after it. An owner that leaves during the question
// still counts in it.
type asked struct {
	newest int64
	owners []dsv.NodeID
	stores map[dsv.NodeID]meta.Store
	said   map[dsv.NodeID]*wire.Owners // the answers so far
}

// learnOwners asks all members once, and judges as the answers come.
func (r *Replica) learnOwners(ctx context.Context, ask Ask, limit time.Duration) error {
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	about := make([]asked, len(r.parts))
	for i, p := range r.parts {
		about[i].newest = p.headNow().OwnersChangedAt // in this order: see publish
		if conf := p.conf.Load(); conf != nil {
			about[i].owners = conf.Owners[p.id]
		}
		about[i].stores, about[i].said = *p.stores.Load(), map[dsv.NodeID]*wire.Owners{}
	}
	type answer struct {
		node   dsv.NodeID
		owners []*wire.Owners
	}
	members := r.Members()
	answers := make(chan answer, len(members))
	for _, m := range members {
		if m == r.cfg.Node {
			answers <- answer{m, r.Owners()}
			continue
		}
		r.tasks.Go(func() {
			info, err := ask(asking, m)
			if err != nil || len(info.GetOwners()) != len(r.parts) {
				info = nil
			}
			answers <- answer{m, info.GetOwners()}
		})
	}
	for range members {
		select {
		case a := <-answers:
			for i, o := range a.owners {
				about[i].said[a.node] = o
			}
		case <-asking.Done():
			return nil
		}
		if err := r.judgeOwners(ctx, about); err != nil || !r.ownersUnknown() {
			return err
		}
	}
	return nil
}

// Owners returns what this node tells others, for each partition.
func (r *Replica) Owners() (out []*wire.Owners) {
	for _, p := range r.parts {
		o := &wire.Owners{Applied: -1, Known: p.ownersConfirmedAt.Load()}
		head := p.headNow() // first: the stores are then as new
		if s := r.StoreOf(p.id, r.cfg.Node); s.ID == r.keys.ID {
			o.Applied, o.Since = head.OwnersChangedAt, s.Since
		}
		out = append(out, o)
	}
	return out
}

// judgeOwners stores up to which place all changes of owners are known.
func (r *Replica) judgeOwners(ctx context.Context, about []asked) error {
	news := map[*part]int64{}
	for i, p := range r.parts {
		if at := r.knownOwners(p, about[i]); at > p.ownersConfirmedAt.Load() {
			news[p] = at
		}
	}
	if len(news) == 0 {
		return nil
	}
	err := r.change(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		for p, at := range news {
			if err := tx.Put(state.OwnersConfirmedKey(p.id), binary.BigEndian.AppendUint64(nil, uint64(at))); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		for p, at := range news {
			p.ownersConfirmedAt.Store(at)
		}
	}
	return err
}

// knownOwners returns the place up to which all changes of owners in a partition are known. If any
// member reports the newest change as known, that is enough. Otherwise it counts the stores that
// could still answer a read without naming the change:
//
// An owner is "behind" if it has not confirmed the newest change. A store is "replaced" if it was
// ended or replaced after the last known change: its process may still run and cannot be asked,
// and its successor cannot speak for it. While that successor has not confirmed later changes, the
// owner counts as behind instead.
//
// The change is known if the two counts add up to less than k. It is also known if no owner is
// behind, or replacing k stores at once would block writes for ever.
func (r *Replica) knownOwners(p *part, about asked) int64 {
	known := p.ownersConfirmedAt.Load()
	for _, m := range r.Members() {
		known = max(known, about.said[m].GetKnown())
	}
	if known >= about.newest { // no more than this node has applied: a lying member could name any place
		return about.newest
	}
	behind, replaced := 0, 0
	for m, s := range about.stores { // a node that has not joined answers no read
		if s.Ended { // its process may go on, and cannot be asked any more
			if s.Since > known {
				replaced++
			}
			continue
		}
		if !slices.Contains(about.owners, m) { // readers ask only owners, not even heirs
			continue
		}
		o := about.said[m]
		applied := o != nil && o.Applied >= about.newest
		switch {
		case applied && o.Since <= known:
		case s.Since > known && (applied || s.Since == about.newest):
			replaced++
		default:
			behind++
		}
	}
	if behind > 0 && behind+replaced >= r.cfg.Quorum.K {
		return known
	}
	return about.newest
}
