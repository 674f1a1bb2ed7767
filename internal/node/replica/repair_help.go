package replica

import (
	"context"
	"crypto/ecdh"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// RepairRequest asks a helper for its parts of the shards that the requester is missing.
type RepairRequest struct {
	Rank    int                 // of the node that asks
	Stores  map[int]dsv.StoreID // of the helpers, by rank
	Missing []state.ShardRef
}

// RepairPart is a helper's contribution to one missing shard. Its State is that of the helper's own shard, and it has
// bytes only with ShardGood. A nil RepairPart stands for ShardNotAsked: the helper cannot tell.
type RepairPart = wire.Part

// MaxRepairBytes bounds the parts in one response, not counting the last one. Further parts are nil.
const MaxRepairBytes = 1 << 20

// RepairParts returns this node's part of each shard that another node is missing. It calls authorize once for each
// partition, before it reads a shard there. That returns the secrets with which the parts are masked, by rank.
func (r *Repairs) RepairParts(
	ctx context.Context, helpers *shard.Helpers, missing []state.ShardRef, authorize func(dsv.Partition) (map[int][]byte, error),
) ([]*RepairPart, error) {
	parts := make([]*RepairPart, len(missing))
	secrets := map[dsv.Partition]map[int][]byte{}
	scrubbed := r.shards.knowsMissing()
	mayKeep := r.shards.keepsAny(new(shardChanges))
	err := r.db.View(func(tx store.Txn) error {
		leftover, _, err := state.FirstDestroyed(tx)
		mayHaveDestroyed := !scrubbed || mayKeep || err != nil || leftover != nil
		tx = meta.InOrder(tx, state.ShardRows)
		size := 0
		for i, ref := range missing {
			if ctx.Err() != nil || size > MaxRepairBytes {
				return ctx.Err()
			}
			p := r.partitions.PartitionOf(ref.Path.NS)
			if secrets[p] == nil {
				secrets[p], err = authorize(p)
				if err != nil {
					return err
				}
			}
			if mayHaveDestroyed {
				ref.Set = dsv.ShareSet{} // This forces a lookup of the version.
			}
			parts[i], err = r.partOf(tx, helpers, ref, secrets[p])
			if err != nil {
				return err
			}
			size += len(parts[i].GetPart())
			sleep.Yield(i)
		}
		return nil
	})
	return parts, err
}

// partOf returns this node's part of one missing shard.
func (r *Repairs) partOf(tx store.Txn, h *shard.Helpers, ref state.ShardRef, shared map[int][]byte) (*RepairPart, error) {
	found, b, err := r.readCommitted(tx, ref)
	defer clear(b)
	if err != nil || found != state.ShardGood {
		return &RepairPart{State: uint32(found)}, err
	}
	own, err := shard.Parse(b)
	if err != nil {
		return nil, err
	}
	part, err := h.Part(own, shared)
	return &RepairPart{State: uint32(state.ShardGood), Part: part}, err
}

// readCommitted reads this node's shard of a version that is not destroyed. A shard that is here and is settled
// belongs to such a version, so the version is looked up only if no such shard is found. See
// docs/design/protocol-recovery.md#a-lost-shard.
func (r *Repairs) readCommitted(tx store.Txn, ref state.ShardRef) (state.ShardState, []byte, error) {
	rank, err := r.partitions.Rank(ref.Path.NS)
	if err == nil && !ref.Set.IsZero() && r.isSettled(tx, ref.Set.Tx) {
		found, b, err := r.shards.readShard(tx, ref.Path, ref.Set, rank)
		if found == state.ShardGood {
			return found, b, err
		}
	}
	v, ok, err := meta.LookupVersion(tx, r.partitions.PartitionOf(ref.Path.NS), ref.Path, ref.Version)
	if err != nil || !ok || v.Destroyed {
		return state.ShardNotAsked, nil, err
	}
	found, b, err := r.shards.readVerified(tx, v)
	if found != state.ShardGood {
		r.shards.reportMissing(tx, v)
	}
	return found, b, err
}

// isSettled reports whether a transaction is not staged, and has committed or is too old to tell. The index alone would
// not do: it may have lost a transaction that was rejected after the snapshot was taken.
func (r *Repairs) isSettled(tx store.Txn, t dsv.TxID) bool {
	status, err := meta.LookupTx(tx, t)
	return err == nil && mayHaveCommitted(status) && r.shards.stagedRowKey(t) == nil
}

// SecretWith returns a secret that only this store and the active store of another node know.
func (id *StoreIdentity) SecretWith(p dsv.Partition, n dsv.NodeID) ([]byte, error) {
	mask := id.partitions.StoreOf(p, n).Mask
	public, err := ecdh.X25519().NewPublicKey(mask[:])
	if err != nil {
		return nil, err
	}
	return id.keys.Mask.ECDH(public)
}
