package replica

import (
	"context"
	"encoding/binary"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// decide changes this node's rows for a decided transaction. Staged shards stay if it
// committed and are removed if not. Shards of replaced and destroyed share sets are
// removed. A shard that this node should hold now and has not staged is a hole.
func (r *Replica) decide(tx store.Txn, d *meta.Decision, ops []*metapb.Op, out *applied) error {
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
	for i, o := range d.Ops {
		if err := r.dropGone(tx, o, out, &left); err != nil {
			return err
		}
		if rank < 0 || !meta.HasShards(o.Kind) || have {
			continue
		}
		h := state.MissingShard{state.ShardRef{o.Path, o.Version, o.ShareSet}, int(ops[i].GetPaddedSize()), ops[i].GetDigests()[rank], state.ShardMissing, r.due(d.Tx.Partition)}
		if err := r.putHole(tx, h, out); err != nil {
			return err
		}
	}
	return nil
}

// dropStaged removes the row of a staged transaction, but not its shards. It returns
// that row, nil if there was none.
func (r *Replica) dropStaged(tx store.Txn, t dsv.TxID, out *applied) (*state.Staged, error) {
	st, err := state.ReadStaged(tx, t)
	if err != nil || st == nil {
		return nil, err
	}
	if _, err := tx.Delete(state.StagedKey(t)); err != nil {
		return nil, err
	}
	out.unstaged = append(out.unstaged, t)
	out.delta.staged--
	out.freed = append(out.freed, st)
	return st, nil
}

// dropShards removes the shards of share sets, where there are any.
func dropShards(tx store.Txn, out *applied, sets ...dsv.ShareSet) error {
	for _, s := range sets {
		n, err := tx.Delete(state.ShardKey(s))
		if err != nil {
			return err
		}
		out.delta.shards -= int64(n)
	}
	return nil
}

func (r *Replica) putHole(tx store.Txn, h state.MissingShard, out *applied) error {
	if r.cfg.Clean || state.Absent(tx, state.MissingKey(h.Set)) { // a store that has lost rows may apply a record again
		out.delta.holes++
	}
	return tx.Put(state.MissingKey(h.Set), h.Encode())
}

// sweepAtOnce is how many staged transactions one store transaction removes at most.
const sweepAtOnce = 64

// sweep removes staged transactions that can commit no more. If the outcome is too old to be
// kept, a version may have the shards, so they stay. It waits for the word of other members: k of them
// may have applied a COMMIT that the brokers have lost, or keep from this node.
func (r *Replica) sweep(ctx context.Context, p *part) error {
	for {
		late := p.index.older(p.confirmedE.Load()-meta.MaxSkew, sweepAtOnce)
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
func (r *Replica) unstageShards(tx store.Txn, t dsv.TxID, st *state.Staged, out *applied) error {
	var sets []dsv.ShareSet
	for i, o := range st.Ops {
		if meta.HasShards(metapb.OpKind(o.Kind)) && !st.Revoked {
			sets = append(sets, dsv.ShareSet{Tx: t, Op: uint16(i)})
		}
	}
	return dropShards(tx, out, sets...)
}

// clearAtOnce is how many versions one store transaction removes the shards of, at most.
const clearAtOnce = 1000

// dropGone removes the shards and holes of versions that an operation destroyed. Of a DESTROY
// of all it removes no more than left; clearDestroyed does the rest.
func (r *Replica) dropGone(tx store.Txn, o meta.DecidedOp, out *applied, left *int) error {
	for _, set := range o.Gone {
		if err := r.dropDestroyed(tx, set, out); err != nil {
			return err
		}
	}
	if !o.AllGone {
		return nil
	}
	return r.clearSome(tx, o.ShareSet.Tx.Partition, o.Path, o.GoneAfter, o.Version, left, out)
}

func (r *Replica) dropDestroyed(tx store.Txn, set dsv.ShareSet, out *applied) error {
	if err := dropShards(tx, out, set); err != nil {
		return err
	}
	n, err := tx.Delete(state.MissingKey(set))
	out.delta.holes -= int64(n)
	return err
}

// clearSome removes the shards of the versions above after, up to to. Where it stops, a row tells
// how to go on.
func (r *Replica) clearSome(tx store.Txn, p dsv.Partition, path dsv.Path, after, to uint64, left *int, out *applied) error {
	d, err := state.Destroyed{Partition: p, Path: path, After: after}.Resume(tx)
	if err != nil {
		return err
	}
	key, after := d.Key(), d.After
	if n := int(min(uint64(*left), to-after)); n > 0 {
		sets, err := meta.ShareSets(tx, p, path, after, n)
		if err == nil && len(sets) < n {
			err = state.ErrRow
		}
		if err != nil {
			return err
		}
		for _, set := range sets {
			after++
			if err := r.dropDestroyed(tx, set, out); err != nil {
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
			d, more, err := state.FirstDestroyed(tx)
			if d == nil {
				return err
			}
			left := clearAtOnce
			out.clearing = more
			return r.clearSome(tx, d.Partition, d.Path, 0, d.Through, &left, out)
		})
		if err != nil {
			r.clearing.Store(true)
			return err
		}
	}
	return nil
}
