package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxReported is how many reports of missing shards can wait. A report that does not fit is repeated by the next read.
const maxReported = 256

func refOf(v meta.Version) state.ShardRef {
	return state.ShardRef{Path: v.Path, Version: v.Number, Set: v.ShareSet}
}

// reportMissing queues this node's shard of a version to be noted as missing, unless it is noted already. It does not
// block.
func (s *Shards) reportMissing(tx store.Txn, v meta.Version) {
	if !state.Absent(tx, state.MissingKey(v.ShareSet)) {
		return
	}
	select {
	case s.reported <- refOf(v):
	default:
	}
}

// noteMissingLoop stores what reportMissing has queued.
func (s *Shards) noteMissingLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case ref := <-s.reported:
			if err := s.NoteMissing(ctx, ref); err != nil && ctx.Err() == nil {
				s.logger.Error("a lost shard could not be noted", "path", ref.Path, "err", err)
			}
		}
	}
}

// NoteMissing looks for the shards of some versions, and notes for repair those that are missing or damaged here.
func (s *Shards) NoteMissing(ctx context.Context, refs ...state.ShardRef) error {
	return s.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) error {
		tx = meta.InOrder(tx)
		for _, ref := range refs {
			m, noted, err := s.inspectShard(tx, ref)
			if err != nil {
				return err
			}
			if noted || m.State == state.ShardNotAsked {
				continue
			}
			if m.State == state.ShardDamaged {
				out.damaged++
			}
			if err := s.putMissing(tx, m, out); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Shards) putMissing(tx store.Txn, m state.MissingShard, out *shardChanges) error {
	// A store that has lost rows may apply a record again, and must not count its shard twice.
	if s.identity.clean || state.Absent(tx, state.MissingKey(m.Set)) {
		out.missing++
	}
	out.due.Add(m.Due)
	return tx.Put(state.MissingKey(m.Set), m.Encode())
}

// inspectShard checks this node's shard of a version. It returns the zero MissingShard if the shard is good, or should
// not be here. Otherwise noted reports whether the loss is stored already.
func (s *Shards) inspectShard(tx store.Txn, ref state.ShardRef) (m state.MissingShard, noted bool, err error) {
	v, ok, err := meta.LookupVersion(tx, s.partitions.PartitionOf(ref.Path.NS), ref.Path, ref.Version)
	if err != nil || !ok || v.Destroyed {
		return m, false, err
	}
	found, b, err := s.readVerified(tx, v)
	clear(b)
	if err != nil || !found.Lost() {
		return m, false, err
	}
	key := state.MissingKey(v.ShareSet)
	row, err := store.Value(tx, key)
	if err != nil {
		return m, false, err
	}
	rank, err := s.partitions.Rank(ref.Path.NS)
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
func (s *Shards) DueForRepair(ref state.ShardRef) (m state.MissingShard, due bool, err error) {
	err = s.db.View(func(tx store.Txn) (err error) {
		m, _, err = s.inspectShard(tx, ref)
		return err
	})
	return m, m.State != state.ShardNotAsked && !m.Due.After(time.Now()), err
}

// Missing returns one page of at most limit missing shards of a partition. after is nil for the first page, and
// then the next of the page before. next is nil on the last page.
func (s *Shards) Missing(p dsv.Partition, after []byte, limit int) (page []state.MissingShard, next []byte, err error) {
	err = s.db.View(func(tx store.Txn) error {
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
func (s *Shards) Postpone(ctx context.Context, wait time.Duration, missing ...state.MissingShard) error {
	return s.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, _ *shardChanges) error {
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

// Repaired is a shard of this node that was missing, with its recovered bytes.
type Repaired struct {
	state.ShardRef
	Shard []byte
}

// StoreRepaired stores shards, which the caller has checked against their digests. It skips a shard whose version
// was destroyed meanwhile.
func (s *Shards) StoreRepaired(ctx context.Context, shards []Repaired) error {
	rows := make([][]byte, len(shards))
	for i, r := range shards {
		rank, err := s.partitions.Rank(r.Path.NS)
		if err != nil {
			return err
		}
		rows[i] = s.cipher.Seal(r.Path, r.Set, rank, r.Shard)
	}
	return s.update(ctx, store.ReadWrite, noSync, func(tx store.Txn, out *shardChanges) error {
		tx = meta.InOrder(tx, state.ShardRows) // Each shard is read once, before it is written.
		for i, r := range shards {
			if err := putRepaired(tx, r.ShardRef, rows[i], out); err != nil {
				return err
			}
		}
		return nil
	})
}

// putRepaired stores one encrypted shard, and removes the note that it is missing.
func putRepaired(tx store.Txn, ref state.ShardRef, row []byte, out *shardChanges) error {
	notes, err := tx.Delete(state.MissingKey(ref.Set))
	if err != nil {
		return err
	}
	out.missing -= int64(notes)
	// The note is removed when a version is destroyed. So the version must be checked only if there was no note.
	if notes == 0 {
		v, ok, err := meta.LookupVersion(tx, ref.Set.Tx.Partition, ref.Path, ref.Version)
		if err != nil || !ok || v.Destroyed {
			return err
		}
	}
	if state.Absent(tx, state.ShardKey(ref.Set)) {
		out.shards++
	}
	return tx.Put(state.ShardKey(ref.Set), row)
}
