package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// strayFor is how long the shard of a version that nobody knows stays. After a log was made
	// anew without its newest records, such shards may be all that is left of a secret.
	strayFor     = 30 * 24 * time.Hour
	straysAtOnce = 64 // shards that are read at once to find them
)

// tagOf is a part of what is random in a share set.
func tagOf(s dsv.ShareSet) uint64 { return binary.BigEndian.Uint64(s.Tx.Nonce[:]) + uint64(s.Op) }

// dropStrays notes when it first found a shard in a partition that belongs to none of the versions
// with these tags, and removes it strayFor later. e is the log's clock before the versions were
// read: a younger shard may belong to a version that was committed since.
func (r *Replica) dropStrays(ctx context.Context, p dsv.Partition, rest time.Duration, known []uint64, e int64) error {
	slices.Sort(known)
	var after []byte
	for more := true; more && ctx.Err() == nil; {
		began := time.Now()
		var found, old, again []dsv.ShareSet
		err := r.View(func(tx store.Txn) (err error) {
			var rows []store.Row
			if rows, more, err = tx.Scan(state.ShardPrefix(p), store.Page{After: after, Limit: straysAtOnce}); err != nil {
				return err
			}
			for _, row := range rows {
				after = row.Key
				set, err := dsv.ShareSetFromBytes(row.Key[2:])
				if err != nil {
					return state.ErrRow
				}
				_, ok := slices.BinarySearch(known, tagOf(set))
				ok = ok || set.Tx.T0 >= e-meta.MaxSkew
				switch since, err := tx.Get(state.StrayKey(set)); {
				case errors.Is(err, store.ErrNotFound):
					if !ok {
						found = append(found, set)
					}
				case err != nil:
					return err
				case len(since) != 8:
					return state.ErrRow
				case ok:
					again = append(again, set)
				case time.Since(time.UnixMicro(int64(binary.BigEndian.Uint64(since)))) > strayFor:
					old = append(old, set)
				}
			}
			return nil
		})
		if err == nil && len(found)+len(old)+len(again) > 0 {
			err = r.noteStrays(ctx, found, old, again)
		}
		if err != nil {
			return err
		}
		sleep.For(ctx, rest*time.Since(began))
	}
	return ctx.Err()
}

func (r *Replica) noteStrays(ctx context.Context, found, old, again []dsv.ShareSet) error {
	return r.changeShards(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *applied) error {
		for _, s := range found {
			if err := tx.Put(state.StrayKey(s), binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMicro()))); err != nil {
				return err
			}
		}
		for _, s := range slices.Concat(old, again) {
			if _, err := tx.Delete(state.StrayKey(s)); err != nil {
				return err
			}
		}
		return dropShards(tx, out, old...)
	})
}
