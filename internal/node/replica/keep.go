package replica

// The backups of a set are from different moments, and a restore takes the state of the oldest. So the shard of a
// version that max_versions destroys stays for a while: the later backups need it. Nothing else may use it. See
// docs/design/backups.md#trimmed-shards. The versions that a move purges count as trimmed here.

import (
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// defaultKeptBytes is the most bytes of kept shards. Each counts for at least minKeptBytes, which bounds their number.
	defaultKeptBytes = 256 << 20
	minKeptBytes     = 1 << 10
)

// keptShards is what Shards knows of its kept shards without the store.
type keptShards struct {
	maxBytes int64
	bytes    atomic.Int64
	lastTrim atomic.Int64 // µs
	// destroyPending means that a kept shard may be that of a version which was destroyed under a later name.
	destroyPending atomic.Bool
	// unseenTrims has for each partition the offset of a trim for which this store has kept nothing and noted no gap,
	// or 0.
	unseenTrims []int64
}

// loadKept counts the kept shards, and finds the trims that this store has not seen.
func (s *Shards) loadKept(tx store.Txn) error {
	for _, p := range s.partitions.data {
		err := state.EachKept(tx, p.id, func(k state.KeptShard) error {
			s.kept.bytes.Add(k.Bytes)
			s.counts.shards.Add(-1)
			return nil
		})
		if err != nil {
			return err
		}
		seen, err := state.ReadTrims(tx, p.id)
		if err != nil {
			return err
		}
		offset, at, err := meta.LastTrim(tx, p.id)
		if err != nil {
			return err
		}
		if offset <= seen.Offset {
			offset = 0
		}
		s.kept.unseenTrims = append(s.kept.unseenTrims, offset)
		s.kept.lastTrim.Store(max(s.kept.lastTrim.Load(), at))
	}
	return nil
}

// LastTrim returns a time after which max_versions has destroyed no version, as far as this node has read the log.
func (s *Shards) LastTrim() time.Time { return time.UnixMicro(s.kept.lastTrim.Load()) }

// changeTrims lets f change the noted trims of a partition.
func (s *Shards) changeTrims(tx store.Txn, p dsv.Partition, f func(*state.Coverage) error) error {
	trims, err := state.ReadTrims(tx, p)
	if err != nil {
		return err
	}
	trims.AddGap(state.Gap{To: s.kept.unseenTrims[p]})
	if err := f(&trims); err != nil {
		return err
	}
	return state.WriteTrims(tx, p, trims)
}

// keep keeps the shard of a version that was trimmed at or before an offset. If it cannot, it adds a gap to trims.
func (s *Shards) keep(tx store.Txn, ref state.ShardRef, offset int64, trims *state.Coverage, out *shardChanges) error {
	row, err := store.Value(tx, state.ShardKey(ref.Set))
	if err != nil {
		return err
	}
	k := state.KeptShard{ShardRef: ref, Trimmed: offset, Since: time.Now(), Bytes: max(int64(len(row)), minKeptBytes)}
	fits := s.kept.bytes.Load()+out.keptBytes+k.Bytes <= s.kept.maxBytes
	if row != nil && fits && state.Absent(tx, state.MissingKey(ref.Set)) {
		out.keptBytes += k.Bytes
		out.shards--
		return tx.Put(k.Key(), k.Encode())
	}

	committed, destroyedBefore, err := meta.CommittedAt(tx, ref.Set.Tx.Partition, ref.Path, ref.Version)
	if err != nil {
		return err
	}
	if !destroyedBefore {
		trims.AddGap(state.Gap{From: committed, To: offset})
	}
	return dropDestroyed(tx, ref.Path.NS, ref.Set, out)
}

// unkeep removes the note of a kept shard, which then counts as an ordinary one until the caller drops it.
func unkeep(tx store.Txn, k state.KeptShard, out *shardChanges) error {
	out.keptBytes -= k.Bytes
	out.shards++
	_, err := tx.Delete(k.Key())
	return err
}

// dropMaybeKept is dropDestroyed for a version whose shard may be kept.
func dropMaybeKept(tx store.Txn, ref state.ShardRef, out *shardChanges) error {
	k, err := state.ReadKept(tx, ref.Set.Tx.Partition, ref.Path, ref.Version)
	if err == nil && k != nil {
		err = unkeep(tx, *k, out)
	}
	if err != nil {
		return err
	}
	return dropDestroyed(tx, ref.Path.NS, ref.Set, out)
}
