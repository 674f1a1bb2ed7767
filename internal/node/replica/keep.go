package replica

// The backups of a set are from different moments, and a restore takes the state of the oldest. So the shard of a
// version that max_versions destroys stays for a while: the later backups need it. Nothing else may use it. See
// docs/design/backups.md#trimmed-shards. The versions that a move purges count as trimmed here.

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// trimmedRetention is how long a shard is kept, and evictInterval how much longer it may take to remove it.
	trimmedRetention = time.Hour
	evictInterval    = 5 * time.Minute
	// defaultKeptBytes is the most bytes of kept shards. Each counts for at least minKeptBytes, which bounds their number.
	defaultKeptBytes = 256 << 20
	minKeptBytes     = 1 << 10
	// evictBatchSize is how many kept shards one store transaction checks.
	evictBatchSize = 256
)

// keptShards is what Shards knows of its kept shards without the store.
type keptShards struct {
	maxBytes int64
	bytes    atomic.Int64
	lastTrim atomic.Int64 // µs
	// unseenTrims has for each partition the offset of a trim for which this store has kept nothing and noted no gap,
	// or 0.
	unseenTrims []int64

	evicting sync.Mutex
	due      time.Time // of the next eviction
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
	return dropDestroyed(tx, ref.Set, out)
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
	return dropDestroyed(tx, ref.Set, out)
}

// evictKept removes the kept shards that have expired, and the oldest ones if their quota is nearly used up.
func (s *Shards) evictKept(ctx context.Context, now time.Time) error {
	s.kept.evicting.Lock()
	defer s.kept.evicting.Unlock()
	used := s.kept.bytes.Load()
	crowded := used > s.kept.maxBytes/8*7
	if used == 0 || !crowded && now.Before(s.kept.due) {
		return nil
	}
	through := now.Add(-trimmedRetention)
	if crowded {
		oldest, err := Read(s.db, s.evictionCutoff)
		if err != nil {
			return err
		}
		if oldest.After(through) {
			through = oldest
		}
	}

	oldestLeft := now
	shouldEvict := func(k state.KeptShard) bool {
		clockWasWrong := k.Since.After(now.Add(evictInterval))
		if clockWasWrong || !k.Since.After(through) {
			return true
		}
		if k.Since.Before(oldestLeft) {
			oldestLeft = k.Since
		}
		return false
	}
	for _, p := range s.partitions.data {
		if err := s.evictIn(ctx, p.id, shouldEvict); err != nil {
			return err
		}
	}
	s.kept.due = now.Add(max(evictInterval, trimmedRetention-now.Sub(oldestLeft)))
	return nil
}

// evictionCutoff returns the time up to which kept shards must be evicted to free a quarter of their quota.
func (s *Shards) evictionCutoff(tx store.Txn) (time.Time, error) {
	type entry struct{ since, bytes int64 }
	var all []entry
	for _, p := range s.partitions.data {
		err := state.EachKept(tx, p.id, func(k state.KeptShard) error {
			all = append(all, entry{k.Since.UnixMicro(), k.Bytes})
			return nil
		})
		if err != nil {
			return time.Time{}, err
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(b.since, a.since) })
	room := s.kept.maxBytes / 4 * 3
	for _, e := range all {
		room -= e.bytes
		if room < 0 {
			return time.UnixMicro(e.since), nil
		}
	}
	return time.Time{}, nil
}

// evictIn removes the kept shards of a partition for which shouldEvict is true.
func (s *Shards) evictIn(ctx context.Context, p dsv.Partition, shouldEvict func(state.KeptShard) bool) error {
	page := store.Page{Limit: evictBatchSize}
	for more := true; more; {
		err := s.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) (err error) {
			var rows []store.Row
			rows, more, err = tx.Scan(state.KeptPrefix(p), page)
			if err != nil || len(rows) == 0 {
				return err
			}
			page.After = rows[len(rows)-1].Key
			return s.evictBatch(tx, p, rows, shouldEvict, out)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Shards) evictBatch(
	tx store.Txn, p dsv.Partition, rows []store.Row, shouldEvict func(state.KeptShard) bool, out *shardChanges,
) error {
	var gap state.Gap
	for _, row := range rows {
		k, err := state.DecodeKept(row)
		if err != nil {
			return err
		}
		if !shouldEvict(k) {
			continue
		}
		gap.To = max(gap.To, k.Trimmed)
		if err := evict(tx, k, out); err != nil {
			return err
		}
	}
	if gap.To == 0 {
		return nil
	}
	return s.changeTrims(tx, p, func(trims *state.Coverage) error {
		trims.AddGap(gap)
		return nil
	})
}

// evict removes a kept shard, unless its version is no longer destroyed. That can happen because an earlier release
// leaves the note when it installs the older snapshot of a rebuilt log.
func evict(tx store.Txn, k state.KeptShard, out *shardChanges) error {
	if err := unkeep(tx, k, out); err != nil {
		return err
	}
	secret, _, err := meta.LookupSecret(tx, k.Set.Tx.Partition, k.Path)
	if err != nil || secret.GetDestroyedTo() < k.Version {
		return err
	}
	return dropShards(tx, out, k.Set)
}
