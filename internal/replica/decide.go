package replica

import (
	"context"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// decide changes this node's rows for a decided transaction. Staged shards stay if it
// committed and are removed if not. Shards of replaced and destroyed share sets are
// removed. A shard that this node should hold now and has not staged is a hole.
func (r *Replica) decide(tx store.Txn, d *meta.Decision, out *applied) error {
	committed := d.Status.State == meta.TxCommitted
	st, err := r.dropStaged(tx, d.Tx, out)
	if err != nil {
		return err
	}
	have := committed && st != nil && !st.Revoked && [32]byte(st.Prepare) == d.Digest
	if st != nil && !have {
		if err := r.unstageShards(tx, d.Tx, st, out); err != nil {
			return err
		}
	}
	if !committed {
		return nil
	}
	rank, left := d.Config.Rank(d.Tx.Partition, r.cfg.Node), clearAtOnce
	for _, o := range d.Ops {
		if err := r.dropGone(tx, o, out, &left); err != nil {
			return err
		}
		if rank < 0 || !o.HasShards || have {
			continue
		}
		h := Hole{Path: o.Path, Version: o.Version, Set: o.ShareSet, State: ShardMissing, Due: r.due(d.Tx.Partition)}
		if err := r.putHole(tx, d.Tx.Partition, h, out); err != nil {
			return err
		}
	}
	return nil
}

// dropStaged removes the row of a staged transaction, but not its shards. It returns
// that row, nil if there was none.
func (r *Replica) dropStaged(tx store.Txn, t dsv.TxID, out *applied) (*staged, error) {
	st, err := readStaged(tx, t)
	if err != nil || st == nil {
		return nil, err
	}
	if _, err := tx.Delete(stagedKey(t)); err != nil {
		return nil, err
	}
	out.unstaged = append(out.unstaged, t)
	out.delta.staged--
	out.freed = append(out.freed, st)
	return st, nil
}

func (r *Replica) dropShard(tx store.Txn, s dsv.ShareSet, out *applied) error {
	n, err := tx.Delete(shardKey(s))
	out.delta.shards -= int64(n)
	return err
}

func (r *Replica) putHole(tx store.Txn, p dsv.Partition, h Hole, out *applied) error {
	key := holeKey(p, h.Path, h.Version)
	_, err := tx.Get(key)
	if errors.Is(err, store.ErrNotFound) {
		out.delta.holes++
	} else if err != nil {
		return err
	}
	return tx.Put(key, h.encode())
}

// sweepAtOnce is how many staged transactions one store transaction removes at most.
const sweepAtOnce = 64

// sweep removes staged transactions that can commit no more. If the outcome is too old to be
// kept, a version may have the shards, so they stay.
func (r *Replica) sweep(ctx context.Context, p *part) error {
	for {
		e := p.headNow().E
		late := p.index.older(e-meta.MaxSkew, sweepAtOnce)
		if len(late) == 0 {
			return nil
		}
		err := r.changeShards(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *applied) error { return r.sweepSome(tx, late, out) })
		if err != nil {
			return err
		}
	}
}

func (r *Replica) sweepSome(tx store.Txn, late []dsv.TxID, out *applied) error {
	out.unstaged = late // also those of which a failed write left no row
	for _, t := range late {
		st, err := r.dropStaged(tx, t, out)
		if err != nil {
			return err
		}
		status, err := meta.LookupTx(tx, t)
		if err != nil {
			return err
		}
		if st == nil || status.State == meta.TxCommitted || status.State == meta.TxForgotten {
			continue
		}
		if err := r.unstageShards(tx, t, st, out); err != nil {
			return err
		}
	}
	return nil
}

// unstageShards removes the shards of a staged transaction.
func (r *Replica) unstageShards(tx store.Txn, t dsv.TxID, st *staged, out *applied) error {
	for i, o := range st.Ops {
		if meta.HasShards(metapb.OpKind(o.Kind)) && !st.Revoked {
			if err := r.dropShard(tx, dsv.ShareSet{Tx: t, Op: uint16(i)}, out); err != nil {
				return err
			}
		}
	}
	return nil
}
