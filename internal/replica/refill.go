package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Remade is a shard of this node that was made again, and fits its digest.
type Remade struct {
	state.ShardRef
	Shard []byte
}

// Refill stores such shards. A shard whose version was destroyed meanwhile is left out.
func (r *Replica) Refill(ctx context.Context, list []Remade) error {
	rows := make([][]byte, len(list))
	for i, m := range list {
		rank, err := r.Rank(m.Path.NS)
		if err != nil {
			return err
		}
		rows[i] = r.seal.seal(m.Path, m.Set, rank, m.Shard)
	}
	return r.changeShards(ctx, store.ReadWrite, noSync, func(tx store.Txn, out *applied) error {
		tx = meta.InOrder(tx, "rs") // it asks for each shard once, before it writes it
		for i, m := range list {
			if err := r.refill(tx, m.ShardRef, rows[i], out); err != nil {
				return err
			}
		}
		return nil
	})
}

// refill stores one sealed shard and ends its hole. A hole goes when the shards of a destroyed version go.
func (r *Replica) refill(tx store.Txn, l state.ShardRef, row []byte, out *applied) error {
	n, err := tx.Delete(state.MissingKey(l.Set))
	if err != nil {
		return err
	}
	if out.delta.holes -= int64(n); n == 0 {
		if v, ok, err := meta.LookupVersion(tx, l.Set.Tx.Partition, l.Path, l.Version); err != nil || !ok || v.Destroyed {
			return err
		}
	}
	if state.Absent(tx, state.ShardKey(l.Set)) {
		out.delta.shards++
	}
	return tx.Put(state.ShardKey(l.Set), row)
}

// PutOff leaves holes alone for a while: no choice of helpers makes their shards again.
func (r *Replica) PutOff(ctx context.Context, wait time.Duration, holes ...state.MissingShard) error {
	return r.changeShards(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, _ *applied) error {
		for _, h := range holes {
			key := state.MissingKey(h.Set)
			h.Due = time.Now().Add(wait)
			old, err := store.Value(tx, key)
			if old != nil { // else it is destroyed, or filled after all
				err = tx.Put(key, h.Encode())
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
