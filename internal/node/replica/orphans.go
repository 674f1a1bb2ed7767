package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// orphanRetention is how long an orphan is kept. An orphan is a shard that belongs to no version. After a log was
	// rebuilt without its newest records, such shards may be all that is left of a secret.
	orphanRetention = 30 * 24 * time.Hour
	// orphanBatchSize is how many shards are read in one store transaction to find the orphans.
	orphanBatchSize = 64
)

// knownShards says which shards of a partition belong to a version.
type knownShards struct {
	tags   []uint64 // of the share sets of all versions
	readAt int64    // the log's clock E before the versions were read
}

// tagOf returns a short hash of a share set, made of its random nonce and the number of its operation.
func tagOf(s dsv.ShareSet) uint64 { return binary.BigEndian.Uint64(s.Tx.Nonce[:]) + uint64(s.Op) }

// mayHave reports whether a share set may belong to a version. A young one may belong to a version that was
// committed after the versions were read. The tags must be sorted.
func (k knownShards) mayHave(set dsv.ShareSet) bool {
	_, found := slices.BinarySearch(k.tags, tagOf(set))
	return found || set.Tx.T0 >= k.readAt-meta.MaxSkew
}

// orphans lists the changes that one page of shards needs.
type orphans struct {
	found   []dsv.ShareSet // belong to no version, and are not noted yet
	expired []dsv.ShareSet // have belonged to no version for orphanRetention
	claimed []dsv.ShareSet // are noted, but belong to a version again
}

// dropOrphans notes when it first found a shard that belongs to no version, and removes that shard orphanRetention later.
func (s *scrubber) dropOrphans(ctx context.Context, p dsv.Partition, pace pace, known knownShards) error {
	slices.Sort(known.tags)
	page := store.Page{Limit: orphanBatchSize}
	for more := true; more && ctx.Err() == nil; {
		began := time.Now()
		var todo orphans
		err := s.db.View(func(tx store.Txn) (err error) {
			var rows []store.Row
			rows, more, err = tx.Scan(state.ShardPrefix(p), page)
			if err != nil {
				return err
			}
			for _, row := range rows {
				page.After = row.Key
				if err := todo.classify(tx, row.Key, known); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if len(todo.found)+len(todo.expired)+len(todo.claimed) > 0 {
			if err := s.shards.update(ctx, store.ReadWriteReserve, noSync, todo.apply); err != nil {
				return err
			}
		}
		pace.sleep(ctx, began)
	}
	return ctx.Err()
}

// classify adds the shard with this key to the list that it belongs in, if any.
func (s *orphans) classify(tx store.Txn, key []byte, known knownShards) error {
	set, err := state.ShareSetOfKey(key)
	if err != nil {
		return state.ErrRow
	}
	since, err := tx.Get(state.StrayKey(set))
	switch {
	case errors.Is(err, store.ErrNotFound):
		if !known.mayHave(set) {
			s.found = append(s.found, set)
		}
	case err != nil:
		return err
	case len(since) != 8:
		return state.ErrRow
	case known.mayHave(set):
		s.claimed = append(s.claimed, set)
	case time.Since(time.UnixMicro(int64(binary.BigEndian.Uint64(since)))) > orphanRetention:
		s.expired = append(s.expired, set)
	}
	return nil
}

func (s *orphans) apply(tx store.Txn, out *shardChanges) error {
	for _, set := range s.found {
		now := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMicro()))
		if err := tx.Put(state.StrayKey(set), now); err != nil {
			return err
		}
	}
	for _, set := range slices.Concat(s.expired, s.claimed) {
		if _, err := tx.Delete(state.StrayKey(set)); err != nil {
			return err
		}
	}
	return dropShards(tx, out, s.expired...)
}
