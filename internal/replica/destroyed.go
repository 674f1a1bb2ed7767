package replica

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// clearAtOnce is how many versions one store transaction removes the shards of, at most.
const clearAtOnce = 1000

// dropGone removes the shards and holes of versions that an operation destroyed. Of a DESTROY
// of all it removes no more than left; clearDestroyed does the rest.
func (r *Replica) dropGone(tx store.Txn, o meta.DecidedOp, out *applied, left *int) error {
	for _, g := range o.Gone {
		if err := r.dropDestroyed(tx, g, out); err != nil {
			return err
		}
	}
	if !o.AllGone {
		return nil
	}
	return r.clearSome(tx, o.ShareSet.Tx.Partition, o.Path, o.GoneAfter, o.Version, left, out)
}

func (r *Replica) dropDestroyed(tx store.Txn, g meta.GoneSet, out *applied) error {
	if err := r.dropShard(tx, g.ShareSet, out); err != nil {
		return err
	}
	n, err := tx.Delete(holeKey(g.ShareSet.Tx.Partition, g.Path, g.Version))
	out.delta.holes -= int64(n)
	return err
}

// clearSome removes the shards of the versions above after, up to to. Where it stops, a row tells
// how to go on.
func (r *Replica) clearSome(tx store.Txn, p dsv.Partition, path dsv.Path, after, to uint64, left *int, out *applied) error {
	key := appendPath(gonePrefix(p), path)
	switch row, err := tx.Get(key); {
	case err == nil && len(row) == 16: // of an earlier DESTROY
		after = binary.BigEndian.Uint64(row)
	case err == nil:
		return errRow
	case !errors.Is(err, store.ErrNotFound):
		return err
	}
	if n := int(min(uint64(*left), to-after)); n > 0 {
		sets, err := meta.ShareSets(tx, p, path, after, n)
		if err == nil && len(sets) < n {
			err = errRow
		}
		if err != nil {
			return err
		}
		for _, set := range sets {
			after++
			if err := r.dropDestroyed(tx, meta.GoneSet{Path: path, Version: after, ShareSet: set}, out); err != nil {
				return err
			}
		}
		*left -= n
	}
	if after == to {
		_, err := tx.Delete(key)
		return err
	}
	out.clearing = true
	return tx.Put(key, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, after), to))
}

// clearDestroyed removes the shards of destroyed versions that dropGone has left.
func (r *Replica) clearDestroyed(ctx context.Context) error {
	for r.clearing.Swap(false) {
		err := r.changeShards(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *applied) error {
			rows, more, err := tx.Scan([]byte("rd"), store.Page{Limit: 1})
			if err != nil || len(rows) == 0 {
				return err
			}
			key, row := rows[0].Key, rows[0].Value
			path, err := readPath(key[min(4, len(key)):])
			if err != nil || len(row) != 16 {
				return errRow
			}
			left := clearAtOnce
			out.clearing = more
			return r.clearSome(tx, dsv.Partition(binary.BigEndian.Uint16(key[2:])), path, 0, binary.BigEndian.Uint64(row[8:]), &left, out)
		})
		if err != nil {
			r.clearing.Store(true)
			return err
		}
	}
	return nil
}
