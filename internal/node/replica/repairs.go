package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Repairs finds and lists the shards that this node is missing, for package repair, and computes its parts of those
// that other nodes are missing. It is safe for concurrent use.
type Repairs struct {
	*env
	db         *Database
	partitions *Partitions
	shards     *Shards
}

// noteMissingLoop stores what reportMissing has queued.
func (r *Repairs) noteMissingLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case ref := <-r.shards.reported:
			if err := r.NoteMissing(ctx, ref); err != nil && ctx.Err() == nil {
				r.logger.Error("a lost shard could not be noted", "path", ref.Path, "err", err)
			}
		}
	}
}

// NoteMissing looks for the shards of some versions, and notes for repair those that are missing or damaged here.
func (r *Repairs) NoteMissing(ctx context.Context, refs ...state.ShardRef) error {
	return r.shards.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) error {
		tx = meta.InOrder(tx)
		for _, ref := range refs {
			m, noted, err := r.inspectShard(tx, ref)
			if err != nil {
				return err
			}
			if noted || m.State == state.ShardNotAsked {
				continue
			}
			if m.State == state.ShardDamaged {
				out.damaged++
			}
			if err := r.shards.putMissing(tx, m, out); err != nil {
				return err
			}
		}
		return nil
	})
}

// inspectShard checks this node's shard of a version. It returns the zero MissingShard if the shard is good, or should
// not be here. Otherwise noted reports whether the loss is stored already.
func (r *Repairs) inspectShard(tx store.Txn, ref state.ShardRef) (m state.MissingShard, noted bool, err error) {
	v, ok, err := meta.LookupVersion(tx, r.partitions.PartitionOf(ref.Path.NS), ref.Path, ref.Version)
	if err != nil || !ok || v.Destroyed {
		return m, false, err
	}
	found, b, err := r.shards.readVerified(tx, v)
	clear(b)
	if err != nil || !found.Lost() {
		return m, false, err
	}
	key := state.MissingKey(v.ShareSet)
	row, err := store.Value(tx, key)
	if err != nil {
		return m, false, err
	}
	rank, err := r.partitions.Rank(ref.Path.NS)
	if err != nil { // This node has lost its rank meanwhile.
		return m, false, nil
	}
	if row != nil {
		m, err = state.DecodeMissing(key, row)
		return m, true, err
	}
	return state.MissingShard{
		ShardRef:   refOf(v),
		PaddedSize: v.PaddedSize,
		Digest:     v.Digests[rank],
		State:      found,
		Due:        time.Now(),
	}, false, nil
}

// DueForRepair returns this node's shard of a version if that shard is missing and its repair is due.
func (r *Repairs) DueForRepair(ref state.ShardRef) (m state.MissingShard, due bool, err error) {
	err = r.db.View(func(tx store.Txn) (err error) {
		m, _, err = r.inspectShard(tx, ref)
		return err
	})
	return m, m.State != state.ShardNotAsked && !m.Due.After(time.Now()), err
}

// Missing returns one page of at most limit missing shards of a partition. after is nil for the first page, and
// then the next of the page before. next is nil on the last page.
func (r *Repairs) Missing(p dsv.Partition, after []byte, limit int) (page []state.MissingShard, next []byte, err error) {
	err = r.db.View(func(tx store.Txn) error {
		rows, more, err := tx.Scan(state.MissingPrefix(p), store.Page{After: after, Limit: limit})
		if err != nil {
			return err
		}
		for _, row := range rows {
			m, err := state.DecodeMissing(row.Key, row.Value)
			if err != nil {
				return err
			}
			page = append(page, m)
		}
		if more {
			next = rows[len(rows)-1].Key
		}
		return nil
	})
	return page, next, err
}

// Postpone delays the repair of shards that no choice of helpers can repair now.
func (r *Repairs) Postpone(ctx context.Context, wait time.Duration, missing ...state.MissingShard) error {
	return r.shards.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, _ *shardChanges) error {
		for _, m := range missing {
			key := state.MissingKey(m.Set)
			row, err := store.Value(tx, key)
			if err != nil {
				return err
			}
			if row == nil { // The version was destroyed, or the shard has come after all.
				continue
			}
			m.Due = time.Now().Add(wait)
			if err := tx.Put(key, m.Encode()); err != nil {
				return err
			}
		}
		return nil
	})
}

// RescanDue runs scan, which goes through all missing shards, and learns from it when the first is due. Only one may
// run at a time.
func (r *Repairs) RescanDue(scan func() FirstDue) {
	r.shards.due.mu.Lock()
	r.shards.due.sinceRescan = FirstDue{}
	r.shards.due.mu.Unlock()

	first := scan()

	r.shards.due.mu.Lock()
	defer r.shards.due.mu.Unlock()
	first.Merge(r.shards.due.sinceRescan)
	if r.shards.counts.missing.Load() > 0 {
		r.shards.due.first = first
	}
}
