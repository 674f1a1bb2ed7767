package replica

import (
	"context"
	"crypto/ecdh"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// HelpRequest asks a holder for its parts of shards that another one has lost.
type HelpRequest struct {
	Rank   int                 // of the node that asks
	Stores map[int]dsv.StoreID // of the helpers, by rank
	Lost   []state.ShardRef
}

// Part is what a helper gives for one lost shard. State is that of the helper's own
// shard, ShardNotAsked if it cannot tell; only with ShardGood there are bytes. Nil is ShardNotAsked.
type Part = wire.Part

// HelpBytes is how many bytes a helper gives at once, beside one part. Further parts are ShardNotAsked.
const HelpBytes = 1 << 20

// Help returns this node's parts of shards that the node from has lost, one for each. Only the
// owner or heir of a rank gets its shards made again, and all helpers must be the stores in force of owners or heirs: the parts
// are masked with secrets that only these stores share. The other holder of that very rank gets the shard as it is.
func (r *Replica) Help(ctx context.Context, from dsv.NodeID, q HelpRequest) ([]*Part, error) {
	h, err := shard.NewHelpers(r.cfg.Quorum, q.Rank, q.Stores)
	if err != nil {
		return nil, err
	}
	one, _ := r.helping.LoadOrStore(from, make(chan struct{}, 1))
	turn := one.(chan struct{})
	select { // one at a time for each: others wait for reads and writes
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	out := make([]*Part, len(q.Lost))
	secrets, audited := map[dsv.Partition]map[int][]byte{}, r.audited()
	err = r.View(func(tx store.Txn) error {
		leftovers, _, err := tx.Scan([]byte("rd"), store.Page{Limit: 1})
		size, tidy := 0, audited && err == nil && len(leftovers) == 0
		tx = meta.InOrder(tx, "rs")
		for i, l := range q.Lost {
			if ctx.Err() != nil || size > HelpBytes {
				return ctx.Err()
			}
			p := r.PartitionOf(l.Path.NS)
			if secrets[p] == nil {
				if secrets[p], err = r.helpSecrets(p, from, q); err != nil {
					return err
				}
			}
			if !tidy { // it may have shards of destroyed versions
				l.Set = dsv.ShareSet{}
			}
			if out[i], err = r.help(tx, h, l, secrets[p]); err != nil {
				return err
			}
			size += len(out[i].GetPart())
			sleep.Yield(i)
		}
		return nil
	})
	return out, err
}

// helpSecrets judges a request for one partition, and returns what this store shares with each other helper there, by rank.
func (r *Replica) helpSecrets(p dsv.Partition, from dsv.NodeID, q HelpRequest) (shared map[int][]byte, err error) {
	if err := r.Usable(p); err != nil {
		return nil, err
	}
	conf, now := r.part(p).conf.Load(), r.control.conf.Load()
	if conf == nil {
		return nil, errUnconfigured
	}
	if now == nil || conf.Sum != now.Sum || int64(conf.Generation) < r.cfg.Log.First()/dsv.LogPlaces {
		return nil, ErrEpoch // under another CONFIG, a false state can have stores that replaced keys have signed
	}
	if conf.Rank(p, from) != q.Rank {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "a holder gets only its own shards made again")
	}
	shared = map[int][]byte{}
	for rank, id := range q.Stores {
		holder := conf.Owners[p][rank]
		if heir := conf.Heirs(p)[rank]; r.CurrentStore(p, heir, id) {
			holder = heir
		}
		if !r.CurrentStore(p, holder, id) || holder == r.cfg.Node && id != r.keys.ID { // before its JOIN, this store's masks fit nobody's
			return nil, ErrNotJoined
		}
		if holder == r.cfg.Node {
			continue
		}
		if shared[rank], err = r.secretWith(p, holder); err != nil {
			return nil, err
		}
	}
	return shared, nil
}

// help returns this node's part of one lost shard.
func (r *Replica) help(tx store.Txn, h *shard.Helpers, l state.ShardRef, shared map[int][]byte) (*Part, error) {
	found, b, err := r.committedShard(tx, l)
	defer clear(b)
	if err != nil || found != state.ShardGood {
		return &Part{State: uint32(found)}, err
	}
	s, err := shard.Parse(b)
	if err != nil {
		return nil, err
	}
	part, err := h.Part(s, shared)
	return &Part{State: uint32(state.ShardGood), Part: part}, err
}

// committedShard reads this node's shard of a version that is not destroyed. A shard that is there and is not staged
// is one, so the version is looked up only in doubt: see docs/decisions/0012-a-lost-shard-is-made-again.md.
func (r *Replica) committedShard(tx store.Txn, l state.ShardRef) (state.ShardState, []byte, error) {
	if rank, err := r.Rank(l.Path.NS); err == nil && !l.Set.IsZero() && state.Absent(tx, state.StagedKey(l.Set.Tx)) {
		if found, b, err := r.readShard(tx, l.Path, l.Set, rank); found == state.ShardGood {
			return found, b, err
		}
	}
	v, ok, err := meta.LookupVersion(tx, r.PartitionOf(l.Path.NS), l.Path, l.Version)
	if err != nil || !ok || v.Destroyed {
		return state.ShardNotAsked, nil, err
	}
	found, b, err := r.ownShard(tx, v)
	if found != state.ShardGood {
		r.reportLost(tx, v)
	}
	return found, b, err
}

// secretWith returns what only this store and another node's store know.
func (r *Replica) secretWith(p dsv.Partition, n dsv.NodeID) ([]byte, error) {
	mask := r.StoreOf(p, n).Mask
	public, err := ecdh.X25519().NewPublicKey(mask[:])
	if err != nil {
		return nil, err
	}
	return r.keys.Mask.ECDH(public)
}
