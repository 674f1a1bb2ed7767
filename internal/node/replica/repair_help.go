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

// HelpRepair returns this node's part of each shard that the node from is missing.
//
// Only the holder or the learner of a rank gets the shards of that rank repaired. All helpers must be the current
// stores of holders or learners, because the parts are masked with secrets that only those stores share. A helper that
// has the requester's own rank instead returns a plain copy of its shard.
func (s *Shards) HelpRepair(ctx context.Context, from dsv.NodeID, q RepairRequest) ([]*RepairPart, error) {
	helpers, err := shard.NewHelpers(s.quorum, q.Rank, q.Stores)
	if err != nil {
		return nil, err
	}
	unlock, err := s.helping.Lock(ctx, string(from)) // One member must not crowd out reads and writes.
	if err != nil {
		return nil, err
	}
	defer unlock()

	parts := make([]*RepairPart, len(q.Missing))
	secrets := map[dsv.Partition]map[int][]byte{}
	scrubbed := s.knowsMissing()
	mayKeep := s.keepsAny(new(shardChanges))
	err = s.db.View(func(tx store.Txn) error {
		leftover, _, err := state.FirstDestroyed(tx)
		mayHaveDestroyed := !scrubbed || mayKeep || err != nil || leftover != nil
		tx = meta.InOrder(tx, state.ShardRows)
		size := 0
		for i, ref := range q.Missing {
			if ctx.Err() != nil || size > MaxRepairBytes {
				return ctx.Err()
			}
			p := s.partitions.PartitionOf(ref.Path.NS)
			if secrets[p] == nil {
				secrets[p], err = s.authorizeHelp(p, from, q)
				if err != nil {
					return err
				}
			}
			if mayHaveDestroyed {
				ref.Set = dsv.ShareSet{} // This forces a lookup of the version.
			}
			parts[i], err = s.partOf(tx, helpers, ref, secrets[p])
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

// authorizeHelp checks a request for one partition. It returns the secret that this store shares with each other
// helper there, by rank.
func (s *Shards) authorizeHelp(p dsv.Partition, from dsv.NodeID, q RepairRequest) (map[int][]byte, error) {
	if err := s.health.CanRead(p); err != nil {
		return nil, err
	}
	conf, newest := s.partitions.get(p).conf.Load(), s.partitions.control.conf.Load()
	if conf == nil {
		return nil, errUnconfigured
	}
	// Under an older CONFIG, a forged snapshot can have stores that replaced keys have signed.
	if newest == nil || conf.Sum != newest.Sum || int64(conf.Generation) < generationOf(s.log.FirstOffset()) {
		return nil, ErrEpoch
	}
	if conf.Rank(p, from) != q.Rank {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "a holder gets only its own shards made again")
	}
	shared := map[int][]byte{}
	for rank, id := range q.Stores {
		helper := conf.Holders[p][rank]
		if learner := conf.Learners(p)[rank]; s.partitions.IsActiveStore(p, learner, id) {
			helper = learner
		}
		if !s.partitions.IsActiveStore(p, helper, id) {
			return nil, ErrNotJoined
		}
		if helper == s.node {
			if id != s.identity.ID() { // Before its JOIN, this store's masks match those of no other helper.
				return nil, ErrNotJoined
			}
			continue
		}
		secret, err := s.identity.secretWith(p, helper)
		if err != nil {
			return nil, err
		}
		shared[rank] = secret
	}
	return shared, nil
}

// partOf returns this node's part of one missing shard.
func (s *Shards) partOf(tx store.Txn, h *shard.Helpers, ref state.ShardRef, shared map[int][]byte) (*RepairPart, error) {
	found, b, err := s.readCommitted(tx, ref)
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

// readCommitted reads this node's shard of a version that is not destroyed. A shard that is here and is not staged
// belongs to such a version, so the version is looked up only if no such shard is found. See
// docs/design/protocol-recovery.md#a-lost-shard.
func (s *Shards) readCommitted(tx store.Txn, ref state.ShardRef) (state.ShardState, []byte, error) {
	rank, err := s.partitions.Rank(ref.Path.NS)
	if err == nil && !ref.Set.IsZero() && state.Absent(tx, state.StagedKey(ref.Set.Tx)) {
		found, b, err := s.readShard(tx, ref.Path, ref.Set, rank)
		if found == state.ShardGood {
			return found, b, err
		}
	}
	v, ok, err := meta.LookupVersion(tx, s.partitions.PartitionOf(ref.Path.NS), ref.Path, ref.Version)
	if err != nil || !ok || v.Destroyed {
		return state.ShardNotAsked, nil, err
	}
	found, b, err := s.readVerified(tx, v)
	if found != state.ShardGood {
		s.reportMissing(tx, v)
	}
	return found, b, err
}

// secretWith returns a secret that only this store and the active store of another node know.
func (id *StoreIdentity) secretWith(p dsv.Partition, n dsv.NodeID) ([]byte, error) {
	mask := id.partitions.StoreOf(p, n).Mask
	public, err := ecdh.X25519().NewPublicKey(mask[:])
	if err != nil {
		return nil, err
	}
	return id.keys.Mask.ECDH(public)
}
