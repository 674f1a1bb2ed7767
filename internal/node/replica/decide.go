package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// expireBatchSize is how many staged transactions one store transaction removes at most.
const expireBatchSize = 64

// clearBatchSize is the most versions whose shards one store transaction removes.
const clearBatchSize = 1000

// bytesPerClear is about what the removal of one shard adds to a store transaction.
const bytesPerClear = 64

// lateShardGrace is how long after its COMMIT a shard may still be on its way.
const lateShardGrace = 2 * time.Second

// applyDecision changes this node's rows for a decided transaction. Its staged shards stay if it committed, and are
// removed otherwise. The shards of the versions that it destroys are removed, or kept for backups. A shard that this
// node should hold now, and has not staged, is noted as missing. All transactions of a record share one budget: see
// dropDestroyedBy.
func (s *Shards) applyDecision(tx store.Txn, d *meta.Decision, budget *int, out *shardChanges) error {
	committed := d.Status.State == meta.TxCommitted
	st, err := s.dropStaged(tx, d.Tx, out)
	if err != nil {
		return err
	}
	// Nothing of a write that did not commit stays (I6). Nor do shards that were staged under another PREPARE.
	hasItsShards := st != nil && !st.Aborted && [32]byte(st.Prepare) == d.Digest
	keepShards := committed && hasItsShards
	if st != nil && !keepShards {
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
		if o.Attaches {
			// This precedes the commit, so that no read sees the label and misses it in the index.
			s.db.rotationRecords.add(o.Path.NS)
		}
		if err := s.dropDestroyedBy(tx, d, i, budget, out); err != nil {
			return err
		}
		if rank < 0 || !meta.HasShards(o.Kind) || keepShards {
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

// repairDue returns when to repair a shard that did not come with its COMMIT. While this node is catching up with the
// log, no shard is on its way, so the repair is due at once.
func (s *Shards) repairDue(p dsv.Partition) time.Time {
	if !s.partitions.get(p).caughtUp.Load() {
		return time.Now()
	}
	return time.Now().Add(lateShardGrace)
}

// dropStaged removes a staged transaction from its row, and leaves its shards. It returns that transaction, or nil if
// it was not staged.
func (s *Shards) dropStaged(tx store.Txn, t dsv.TxID, out *shardChanges) (*state.Staged, error) {
	st, row, err := s.editStaged(tx, t, out)
	if err != nil || st == nil {
		return nil, err
	}
	row.Remove(t)
	out.unstaged = append(out.unstaged, t)
	out.staged--
	out.freed = append(out.freed, freedQuota{st.Gateway, st.Bytes})
	return st, nil
}

// dropStagedShards removes the shards of a staged transaction.
func dropStagedShards(tx store.Txn, t dsv.TxID, st *state.Staged, out *shardChanges) error {
	var sets []dsv.ShareSet
	for i, o := range st.Ops {
		if meta.HasShards(metapb.OpKind(o.Kind)) && !st.Aborted {
			sets = append(sets, dsv.ShareSet{Tx: t, Op: uint16(i)})
		}
	}
	if len(sets) > 0 {
		out.noteRemoved(st.Namespace, int(st.Bytes))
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

// expireStaged removes the staged transactions that can no longer commit. It uses a log time that other members have
// confirmed, because k of them may have applied a COMMIT that the brokers have lost, or withhold from this node.
func (s *Shards) expireStaged(ctx context.Context, p *partitionState) error {
	for {
		expired := s.staged[p.id].olderThan(p.confirmedE.Load()-meta.MaxSkew, expireBatchSize)
		if len(expired) == 0 {
			return nil
		}
		err := s.update(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn, out *shardChanges) error {
			return s.expireBatch(tx, expired, out)
		})
		if err != nil {
			return err
		}
		if hook.FailPoint(hook.AfterExpire) {
			return hook.ErrDropped
		}
	}
}

func (s *Shards) expireBatch(tx store.Txn, expired []dsv.TxID, out *shardChanges) error {
	if hook.FailPoint(hook.BeforeExpire) {
		return hook.ErrDropped
	}
	out.unstaged = expired // This includes transactions whose write failed, and which have no row.
	for _, t := range expired {
		st, err := s.dropStaged(tx, t, out)
		if err != nil {
			return err
		}
		status, err := meta.LookupTx(tx, t)
		if err != nil {
			return err
		}
		if st == nil || mayHaveCommitted(status) {
			continue
		}
		if err := dropStagedShards(tx, t, st, out); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveCommitted reports whether a version may have the shards of a transaction: it has committed, or its outcome is
// too old to be known.
func mayHaveCommitted(status meta.TxStatus) bool {
	return status.State == meta.TxCommitted || status.State == meta.TxForgotten
}

// dropDestroyedBy removes the shards of the versions that operation i has destroyed, or keeps them if it has trimmed
// or moved them. Of a whole range of versions it handles no more than budget allows, and clearDestroyed does the rest.
func (s *Shards) dropDestroyedBy(tx store.Txn, d *meta.Decision, i int, budget *int, out *shardChanges) error {
	o := d.Ops[i]
	out.destroyed = out.destroyed || o.Kind == metapb.OpKind_DESTROY || o.Kind == metapb.OpKind_PURGE
	for _, set := range o.DestroyedSets {
		if err := dropDestroyed(tx, o.Path.NS, set, out); err != nil {
			return err
		}
	}
	if named := d.Msg.GetOps()[i].GetVersions(); o.Kind == metapb.OpKind_DESTROY && len(named) > len(o.DestroyedSets) {
		return dropTrimmedAmong(tx, d.Tx.Partition, o.Path, named, out)
	}
	if !o.RangeDestroyed && o.HasTrimmed && meta.HasShards(o.Kind) { // meta.LastTrim cannot tell that this trims nothing.
		return s.changeTrims(tx, d.Tx.Partition, func(trims *state.Coverage) error {
			trims.Offset = d.Status.DecidedOffset
			return nil
		})
	}
	if !o.RangeDestroyed {
		return nil
	}

	versions := state.DestroyedRange{Partition: d.Tx.Partition, Path: o.Path, After: o.DestroyedAfter, Through: o.DestroyedThrough}
	isMove := o.MovedOffset == d.Status.DecidedOffset
	keeps := meta.HasShards(o.Kind) || isMove
	if keeps {
		versions.TrimmedAfter, versions.TrimmedBy = o.DestroyedAfter, d.Status.DecidedOffset
		out.trimmed = true
	}
	versions, err := versions.MergeStored(tx)
	if err != nil {
		return err
	}
	overtakesMove := !keeps && o.MovedOffset != 0 && versions.After < o.PurgedTo
	if overtakesMove { // A path has one range, so the shards that its move had yet to keep are removed too.
		err := s.changeTrims(tx, versions.Partition, func(trims *state.Coverage) error {
			trims.AddGap(state.Gap{To: o.MovedOffset})
			return nil
		})
		if err != nil {
			return err
		}
	}
	if !keeps && versions.After > o.PurgedTo && s.keepsAny(out) {
		first, err := state.FirstKept(tx, versions.Partition, versions.Path)
		if err != nil {
			return err
		}
		if first > 0 { // What is kept from before a purge belongs to a secret that has moved away.
			versions.After = min(versions.After, max(first-1, o.PurgedTo))
		}
	}
	return s.clearBatch(tx, versions, budget, out)
}

// keepsAny reports whether this node may keep a shard for backups, with the changes in out. clearDestroyed may have
// committed some that it has not published yet.
func (s *Shards) keepsAny(out *shardChanges) bool {
	return s.clearRunning.Load() || s.kept.bytes.Load()+out.keptBytes > 0
}

// dropTrimmedAmong removes the shards of those versions that a DESTROY names, and that max_versions had destroyed.
func dropTrimmedAmong(tx store.Txn, p dsv.Partition, path dsv.Path, named []uint64, out *shardChanges) error {
	for _, public := range named {
		v, ok, err := meta.LookupByPublicNumber(tx, p, path, public)
		if err == nil && ok && v.Trimmed {
			err = dropMaybeKept(tx, refOf(v), out)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropDestroyed removes the shard of a destroyed version, or the note that it is missing.
func dropDestroyed(tx store.Txn, ns dsv.Namespace, set dsv.ShareSet, out *shardChanges) error {
	row, err := store.Value(tx, state.ShardKey(set))
	if err != nil {
		return err
	}
	out.noteRemoved(ns.String(), len(row))
	if err := dropShards(tx, out, set); err != nil {
		return err
	}
	n, err := tx.Delete(state.MissingKey(set))
	out.missing -= int64(n)
	return err
}

// clearBatch removes or keeps the shards of as many destroyed versions as budget allows, and stores the range that
// remains.
func (s *Shards) clearBatch(tx store.Txn, versions state.DestroyedRange, budget *int, out *shardChanges) error {
	mayBeKept := s.keepsAny(out)
	cost := 1
	if mayBeKept || versions.TrimmedBy != 0 { // The key of a kept shard's note has the path.
		cost = 2 + len(versions.Path.String())/bytesPerClear
	}
	n := int(min(uint64((max(*budget, 0)+cost-1)/cost), versions.Through-versions.After))
	*budget -= n * cost

	clearAll := func(trims *state.Coverage) error {
		refs, err := refsOf(tx, versions, n)
		for _, ref := range refs {
			switch {
			case err != nil:
				return err
			case versions.Trimmed(ref.Version):
				err = s.keep(tx, ref, versions.TrimmedBy, trims, out)
			case mayBeKept:
				err = dropMaybeKept(tx, ref, out)
			default:
				err = dropDestroyed(tx, ref.Path.NS, ref.Set, out)
			}
		}
		return err
	}
	var err error
	if versions.TrimmedBy == 0 {
		err = clearAll(nil)
	} else {
		err = s.changeTrims(tx, versions.Partition, func(trims *state.Coverage) error {
			trims.Offset = max(trims.Offset, versions.TrimmedBy)
			return clearAll(trims)
		})
	}
	if err != nil {
		return err
	}
	versions.After += uint64(n)
	out.clearPending = out.clearPending || versions.After < versions.Through
	return versions.Save(tx)
}

// refsOf returns the first n versions of a range.
func refsOf(tx store.Txn, versions state.DestroyedRange, n int) (refs []state.ShardRef, err error) {
	if n == 0 {
		return nil, nil
	}
	sets, err := meta.ShareSets(tx, versions.Partition, versions.Path, versions.After, n)
	if err != nil {
		return nil, err
	}
	if len(sets) < n {
		return nil, state.ErrRow
	}
	for i, set := range sets {
		refs = append(refs, state.ShardRef{Path: versions.Path, Version: versions.After + uint64(i) + 1, Set: set})
	}
	return refs, nil
}

// mayHaveDestroyed reports whether the store may have the shard of a destroyed version. Call it before the transaction
// that reads a shard begins.
func (s *Shards) mayHaveDestroyed() bool {
	return s.clearPending.Load() || s.clearRunning.Load() || s.kept.bytes.Load() > 0 || !s.checked.Load()
}

// clearDestroyed removes the shards of destroyed versions that applyDecision has left.
func (s *Shards) clearDestroyed(ctx context.Context) error {
	s.clearRunning.Store(s.clearPending.Load())
	for s.clearRunning.Load() && s.clearPending.Swap(false) {
		err := s.update(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *shardChanges) error {
			versions, more, err := state.FirstDestroyed(tx)
			if err != nil || versions == nil {
				return err
			}
			if hook.FailPoint(hook.BeforeClear) {
				return hook.ErrDropped
			}
			budget := hook.Override(hook.ClearBatch, clearBatchSize)
			out.clearPending = more
			return s.clearBatch(tx, *versions, &budget, out)
		})
		if err != nil {
			s.clearPending.Store(true)
			return err
		}
		if hook.Enabled && s.clearPending.Load() && hook.FailPoint(hook.AmidClear) {
			return hook.ErrDropped
		}
	}
	s.clearRunning.Store(false)
	return nil
}
