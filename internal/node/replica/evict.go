package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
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
	// evictBatchSize is how many kept shards one store transaction checks.
	evictBatchSize = 256
	// searchPause is how many times as long as a search for destroyed copies has taken the next one waits.
	searchPause = 10
)

// evictor removes the shards of trimmed versions that backups need no longer.
type evictor struct {
	db         *Database
	partitions *Partitions
	shards     *Shards

	mu        sync.Mutex
	due       time.Time // of the next eviction
	searchDue time.Time // of the next search for destroyed copies
}

// evictKept removes the kept shards that have expired or whose copies are destroyed, and the oldest ones if their quota
// is nearly used up.
func (ev *evictor) evictKept(ctx context.Context, now time.Time) error {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	if err := ev.followDestroys(ctx); err != nil {
		return err
	}
	used := ev.shards.kept.bytes.Load()
	crowded := used > ev.shards.kept.maxBytes/8*7
	if used == 0 || !crowded && now.Before(ev.due) {
		return nil
	}
	through := now.Add(-trimmedRetention)
	if crowded {
		oldest, err := Read(ev.db, ev.evictionCutoff)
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
	for _, p := range ev.partitions.data {
		if err := ev.evictIn(ctx, p.id, shouldEvict); err != nil {
			return err
		}
	}
	ev.due = now.Add(max(evictInterval, trimmedRetention-now.Sub(oldestLeft)))
	return nil
}

// followDestroys calls evictDestroyed if a record may have given it work. That record cannot do the work itself, because
// the two names of a move may lie in partitions that are applied in any order.
func (ev *evictor) followDestroys(ctx context.Context) error {
	began := time.Now()
	pending := &ev.shards.kept.destroyPending
	if began.Before(ev.searchDue) || !pending.Swap(false) {
		return nil
	}
	keepsMore := ev.shards.clearPending.Load() // A long history is kept in steps.
	err := ev.evictDestroyed(ctx)
	if err != nil || keepsMore {
		pending.Store(true)
	}
	ev.searchDue = time.Now().Add(searchPause * time.Since(began))
	return err
}

// evictDestroyed removes the kept shards of versions that were destroyed after a move. That leaves no gap, because a
// backup without such a shard has the destroy.
func (ev *evictor) evictDestroyed(ctx context.Context) error {
	if ev.shards.kept.bytes.Load() == 0 {
		return nil
	}
	destroyed, err := Read(ev.db, ev.destroyedAfterMoves)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(destroyed, evictBatchSize) {
		err := ev.shards.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) error {
			for _, ref := range batch {
				if err := dropMaybeKept(tx, ref, out); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (ev *evictor) destroyedAfterMoves(tx store.Txn) (destroyed []state.ShardRef, _ error) {
	var destroys meta.DestroyIndex
	var last dsv.Path
	for _, p := range ev.partitions.data {
		err := state.EachKept(tx, p.id, func(k state.KeptShard) error {
			if k.Path != last {
				last = k.Path
				if err := destroys.AddMovesOf(tx, len(ev.partitions.data), k.Path); err != nil {
					return err
				}
			}
			if destroys.DestroyedAfterMove(k.Path, k.Version) {
				destroyed = append(destroyed, k.ShardRef)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return destroyed, nil
}

// evictionCutoff returns the time up to which kept shards must be evicted to free a quarter of their quota.
func (ev *evictor) evictionCutoff(tx store.Txn) (time.Time, error) {
	type entry struct{ since, bytes int64 }
	var all []entry
	for _, p := range ev.partitions.data {
		err := state.EachKept(tx, p.id, func(k state.KeptShard) error {
			all = append(all, entry{k.Since.UnixMicro(), k.Bytes})
			return nil
		})
		if err != nil {
			return time.Time{}, err
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(b.since, a.since) })
	room := ev.shards.kept.maxBytes / 4 * 3
	for _, e := range all {
		room -= e.bytes
		if room < 0 {
			return time.UnixMicro(e.since), nil
		}
	}
	return time.Time{}, nil
}

// evictIn removes the kept shards of a partition for which shouldEvict is true.
func (ev *evictor) evictIn(ctx context.Context, p dsv.Partition, shouldEvict func(state.KeptShard) bool) error {
	page := store.Page{Limit: evictBatchSize}
	for more := true; more; {
		err := ev.shards.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) (err error) {
			var rows []store.Row
			rows, more, err = tx.Scan(state.KeptPrefix(p), page)
			if err != nil || len(rows) == 0 {
				return err
			}
			page.After = rows[len(rows)-1].Key
			return ev.evictBatch(tx, p, rows, shouldEvict, out)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (ev *evictor) evictBatch(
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
	return ev.shards.changeTrims(tx, p, func(trims *state.Coverage) error {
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
	return dropDestroyed(tx, k.Path.NS, k.Set, out)
}
