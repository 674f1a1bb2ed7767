package replica

import (
	"context"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxReported is how many reports of missing shards can wait. A report that does not fit is repeated by the next read.
const maxReported = 256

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

func (s *Shards) putMissing(tx store.Txn, m state.MissingShard, out *shardChanges) error {
	// A store that has lost rows may apply a record again, and must not count its shard twice.
	if s.identity.clean || state.Absent(tx, state.MissingKey(m.Set)) {
		out.missing++
	}
	out.due.Add(m.Due)
	return tx.Put(state.MissingKey(m.Set), m.Encode())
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
