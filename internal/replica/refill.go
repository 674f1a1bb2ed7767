package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// Remade is a shard of this node that was made again, and fits its digest.
type Remade struct {
	Version meta.Version
	Shard   []byte
}

// Refill stores such shards. A shard whose version was destroyed meanwhile is left out.
func (r *Replica) Refill(ctx context.Context, list []Remade) error {
	rows := make([][]byte, len(list))
	for i, m := range list {
		rank, err := r.Rank(m.Version.Path.NS)
		if err != nil {
			return err
		}
		rows[i] = r.seal.seal(m.Version.Path, m.Version.ShareSet, rank, m.Shard)
	}
	err := r.changeShards(ctx, store.ReadWrite, noSync, func(tx store.Txn, out *applied) error {
		tx = meta.InOrder(tx)
		for i, m := range list {
			if err := r.refill(tx, m.Version, rows[i], out); err != nil {
				return err
			}
		}
		return nil
	})
	return storeError(err)
}

// refill stores one sealed shard and ends its hole.
func (r *Replica) refill(tx store.Txn, v meta.Version, row []byte, out *applied) error {
	p := v.ShareSet.Tx.Partition
	now, ok, err := meta.LookupVersion(tx, p, v.Path, v.Number)
	if err != nil || !ok || now.Destroyed {
		return err
	}
	if old, err := valueOf(tx, shardKey(v.ShareSet)); err != nil {
		return err
	} else if old == nil {
		out.delta.shards++
	}
	n, err := tx.Delete(holeKey(p, v.Path, v.Number))
	if err != nil {
		return err
	}
	out.delta.holes -= int64(n)
	return tx.Put(shardKey(v.ShareSet), row)
}

// PutOff leaves holes alone for a while: no choice of helpers makes their shards again.
func (r *Replica) PutOff(ctx context.Context, wait time.Duration, holes ...Hole) error {
	return r.changeShards(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, _ *applied) error {
		for _, h := range holes {
			key := holeKey(h.Set.Tx.Partition, h.Path, h.Version)
			h.Due = time.Now().Add(wait)
			old, err := valueOf(tx, key)
			if old != nil { // else it is destroyed, or filled after all
				err = tx.Put(key, h.encode())
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
