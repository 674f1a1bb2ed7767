package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// sweepAtOnce is how many staged transactions one store transaction removes at most.
const sweepAtOnce = 64

// clearAtOnce is how many versions one store transaction removes the shards of, at most.
const clearAtOnce = 1000

// lateShardGrace is how long after its COMMIT a shard may still be on its way.
const lateShardGrace = 2 * time.Second

// decide changes this node's rows for a decided transaction. Its staged shards stay if it committed, and are removed
// otherwise. The shards of the versions that it destroys are removed. A shard that this node should hold now, and
// has not staged, is noted as missing. All transactions of a record share one budget: see dropDestroyedBy.
func (s *Shards) decide(tx store.Txn, d *meta.Decision, budget *int, out *shardChanges) error {
	committed := d.Status.State == meta.TxCommitted
	st, err := dropStagedRow(tx, d.Tx, out)
	if err != nil {
		return err
	}
	staged := st != nil && !st.Revoked && [32]byte(st.Prepare) == d.Digest
	keep := committed && staged
	if st != nil && !keep {
		if err := dropStagedShards(tx, d.Tx, st, out); err != nil {
			return err
		}
	}
	if !committed {
		return nil
	}

	rank := d.Config.Rank(d.Tx.Partition, s.node)
	ops := d.Msg.GetOps()
	for i, o := range d.Ops {
		if err := dropDestroyedBy(tx, o, budget, out); err != nil {
			return err
		}
		if rank < 0 || !meta.HasShards(o.Kind) || keep {
			continue
		}
		missing := state.MissingShard{
			ShardRef:   state.ShardRef{Path: o.Path, Version: o.Version, Set: o.ShareSet},
			PaddedSize: int(ops[i].GetPaddedSize()),
			Digest:     ops[i].GetDigests()[rank],
			State:      state.ShardMissing,
			Due:        s.repairDue(d.Tx.Partition),
		}
		if err := s.putMissing(tx, missing, out); err != nil {
			return err
		}
	}
	return nil
}

// repairDue returns when to repair a shard that did not come with its COMMIT. While this node reads what it missed,
// no shard is on its way.
func (s *Shards) repairDue(p dsv.Partition) time.Time {
	if !s.parts.part(p).complete.Load() {
		return time.Now()
	}
	return time.Now().Add(lateShardGrace)
}

// dropStagedRow removes the row of a staged transaction, but not its shards. It returns that row, or nil if there
// was none.
func dropStagedRow(tx store.Txn, t dsv.TxID, out *shardChanges) (*state.Staged, error) {
	st, err := state.ReadStaged(tx, t)
	if err != nil || st == nil {
		return nil, err
	}
	if _, err := tx.Delete(state.StagedKey(t)); err != nil {
		return nil, err
	}
	out.unstaged = append(out.unstaged, t)
	out.staged--
	out.freed = append(out.freed, freedRoom{st.Coordinator, st.Bytes})
	return st, nil
}

// dropStagedShards removes the shards of a staged transaction.
func dropStagedShards(tx store.Txn, t dsv.TxID, st *state.Staged, out *shardChanges) error {
	var sets []dsv.ShareSet
	for i, o := range st.Ops {
		if meta.HasShards(metapb.OpKind(o.Kind)) && !st.Revoked {
			sets = append(sets, dsv.ShareSet{Tx: t, Op: uint16(i)})
		}
	}
	return dropShards(tx, out, sets...)
}

// dropShards removes this node's shards of share sets, where it has any.
func dropShards(tx store.Txn, out *shardChanges, sets ...dsv.ShareSet) error {
	for _, set := range sets {
		n, err := tx.Delete(state.ShardKey(set))
		if err != nil {
			return err
		}
		out.shards -= int64(n)
	}
	return nil
}

// sweep removes the staged transactions that can no longer commit. It goes by a clock that other members have
// confirmed, because k of them may have applied a COMMIT that the brokers have lost, or withhold from this node.
func (s *Shards) sweep(ctx context.Context, p *part) error {
	for {
		late := s.staged[p.id].older(p.confirmedE.Load()-meta.MaxSkew, sweepAtOnce)
		if len(late) == 0 {
			return nil
		}
		err := s.change(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) error {
			return sweepSome(tx, late, out)
		})
		if err != nil {
			return err
		}
	}
}

func sweepSome(tx store.Txn, late []dsv.TxID, out *shardChanges) error {
	out.unstaged = late // This includes those of which a failed write has left no row.
	for _, t := range late {
		st, err := dropStagedRow(tx, t, out)
		if err != nil {
			return err
		}
		status, err := meta.LookupTx(tx, t)
		if err != nil {
			return err
		}
		// If the outcome is too old to be known, a version may have the shards, so they stay.
		mayHaveCommitted := status.State == meta.TxCommitted || status.State == meta.TxForgotten
		if st == nil || mayHaveCommitted {
			continue
		}
		if err := dropStagedShards(tx, t, st, out); err != nil {
			return err
		}
	}
	return nil
}

// dropDestroyedBy removes the shards of the versions that an operation has destroyed. Of a whole range of versions it
// removes no more than budget allows, and clearDestroyed does the rest.
func dropDestroyedBy(tx store.Txn, o meta.DecidedOp, budget *int, out *shardChanges) error {
	for _, set := range o.Gone {
		if err := dropDestroyed(tx, set, out); err != nil {
			return err
		}
	}
	if !o.AllGone {
		return nil
	}
	versions := state.Destroyed{Partition: o.ShareSet.Tx.Partition, Path: o.Path, After: o.GoneAfter, Through: o.GoneThrough}
	return clearSome(tx, versions, budget, out)
}

// dropDestroyed removes the shard of a destroyed version, or the note that it is missing.
func dropDestroyed(tx store.Txn, set dsv.ShareSet, out *shardChanges) error {
	if err := dropShards(tx, out, set); err != nil {
		return err
	}
	n, err := tx.Delete(state.MissingKey(set))
	out.missing -= int64(n)
	return err
}

// clearSome removes the shards of destroyed versions, and of those that an earlier DESTROY of the secret has left. It
// takes one from budget for each version, and stores the range that remains.
func clearSome(tx store.Txn, versions state.Destroyed, budget *int, out *shardChanges) error {
	versions, err := versions.Resume(tx)
	if err != nil {
		return err
	}
	if n := int(min(uint64(*budget), versions.Through-versions.After)); n > 0 {
		sets, err := meta.ShareSets(tx, versions.Partition, versions.Path, versions.After, n)
		if err != nil {
			return err
		}
		if len(sets) < n {
			return state.ErrRow
		}
		for _, set := range sets {
			versions.After++
			if err := dropDestroyed(tx, set, out); err != nil {
				return err
			}
		}
		*budget -= n
	}
	if versions.After == versions.Through {
		_, err := tx.Delete(versions.Key())
		return err
	}
	out.clearing = true
	return tx.Put(versions.Key(), versions.Encode())
}

// clearDestroyed removes the shards of destroyed versions that decide has left.
func (s *Shards) clearDestroyed(ctx context.Context) error {
	for s.clearing.Swap(false) {
		err := s.change(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *shardChanges) error {
			versions, more, err := state.FirstDestroyed(tx)
			if err != nil || versions == nil {
				return err
			}
			budget := clearAtOnce
			out.clearing = more
			return clearSome(tx, *versions, &budget, out)
		})
		if err != nil {
			s.clearing.Store(true)
			return err
		}
	}
	return nil
}
