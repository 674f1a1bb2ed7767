package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// maxMissing is how many reports of lost shards can wait. A report that does not fit is repeated
// at the next read.
const maxMissing = 256

func lostOf(v meta.Version) state.ShardRef { return state.ShardRef{v.Path, v.Number, v.ShareSet} }

// reportLost has a shard of this node noted as a hole, which repair fills, unless it is one
// already. It does not block.
func (r *Replica) reportLost(tx store.Txn, v meta.Version) {
	if state.Absent(tx, state.MissingKey(v.ShareSet)) {
		select {
		case r.missing <- lostOf(v):
		default:
		}
	}
}

func (r *Replica) missingLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case l := <-r.missing:
			if err := r.NoteHoles(ctx, l); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Error("a lost shard could not be noted", "path", l.Path, "err", err)
			}
		}
	}
}

// NoteHoles stores a hole for each version whose shard is missing or damaged here, unless it has
// one.
func (r *Replica) NoteHoles(ctx context.Context, lost ...state.ShardRef) error {
	return r.changeShards(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *applied) error {
		tx = meta.InOrder(tx)
		for _, l := range lost {
			h, known, err := r.holeAt(tx, l)
			if err != nil {
				return err
			}
			if known || h.State == state.ShardNotAsked {
				continue
			}
			if h.State == state.ShardDamaged {
				out.delta.damaged++
			}
			if err := r.putHole(tx, h, out); err != nil {
				return err
			}
		}
		return nil
	})
}

// holeAt looks for this node's shard of a version. State is ShardNotAsked if it is good or not to
// be here; else known tells whether the hole is stored.
func (r *Replica) holeAt(tx store.Txn, l state.ShardRef) (h state.MissingShard, known bool, err error) {
	v, ok, err := meta.LookupVersion(tx, r.PartitionOf(l.Path.NS), l.Path, l.Version)
	if err != nil || !ok || v.Destroyed {
		return h, false, err
	}
	found, b, err := r.ownShard(tx, v)
	clear(b)
	if err != nil || found != state.ShardMissing && found != state.ShardDamaged {
		return h, false, err
	}
	row, err := store.Value(tx, state.MissingKey(v.ShareSet))
	if rank, gone := r.Rank(l.Path.NS); err != nil || gone != nil {
		return h, false, err
	} else if row == nil {
		return state.MissingShard{lostOf(v), v.PaddedSize, v.Digests[rank], found, time.Now()}, false, nil
	}
	h, err = state.DecodeMissing(state.MissingKey(v.ShareSet), row)
	return h, true, err
}

// DueHole returns the hole at a version, false if this node's shard is good, was never to be here,
// or is not due to be made again.
func (r *Replica) DueHole(l state.ShardRef) (h state.MissingShard, due bool, err error) {
	err = r.View(func(tx store.Txn) (err error) { h, _, err = r.holeAt(tx, l); return err })
	return h, h.State != state.ShardNotAsked && !h.Due.After(time.Now()), err
}

// Holes returns one page of this node's holes in a partition, limit at most. after is
// nil for the first page, then the next of the page before; next is nil on the last.
func (r *Replica) Holes(p dsv.Partition, after []byte, limit int) (holes []state.MissingShard, next []byte, err error) {
	err = r.View(func(tx store.Txn) error {
		items, more, err := tx.Scan(state.MissingPrefix(p), store.Page{After: after, Limit: limit})
		if err != nil {
			return err
		}
		for _, it := range items {
			h, err := state.DecodeMissing(it.Key, it.Value)
			if err != nil {
				return err
			}
			holes = append(holes, h)
		}
		if more {
			next = items[len(items)-1].Key
		}
		return nil
	})
	return holes, next, err
}

// holeGrace is how long after its COMMIT a shard may still be on its way.
const holeGrace = 2 * time.Second
