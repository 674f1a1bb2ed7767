package replica

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// FetchRequest asks a holder about one key, and for its shard of Set if that is not
// zero. Without a key it asks about the whole namespace.
type FetchRequest struct {
	Path    dsv.Path
	Set     dsv.ShareSet
	Version uint64 // that has Set, as the asker knows it
	// Probe asks for the shard's state only, not its bytes.
	Probe bool
	// Local says that only the shard counts, since the asker knows the version already or may give an
	// older one. Then even a store that has not joined answers.
	Local bool
}

// MaxStaged is how many transactions an answer names at most.
const MaxStaged = 256

// Answer of a holder. All of it is from one snapshot, taken after the request came.
type Answer struct {
	Store           dsv.StoreID
	Decided         int64      // log offset of the newest change of the key that the holder has applied, -1 if none; of a namespace, of the newest record
	OwnersChangedAt int64      // log offset of the newest change of owners that the holder has applied, 0 if none
	Staged          []dsv.TxID // transactions that are staged for the key and not decided there; with MaxStaged there may be more
	State           state.ShardState
	Shard           []byte
}

// Fetch answers a FetchRequest. A store whose JOIN is not applied yet refuses all but local
// ones: it may have lost what this node acknowledged before.
func (r *Replica) Fetch(_ context.Context, q FetchRequest) (Answer, error) {
	p := r.PartitionOf(q.Path.NS)
	if err := r.Usable(p); err != nil {
		return Answer{}, err
	}
	rank, err := r.Rank(q.Path.NS)
	if err != nil {
		return Answer{}, err
	}
	if !q.Local && !r.joined(p) {
		return Answer{}, ErrNotJoined
	}
	a := Answer{Store: r.keys.ID, Decided: -1, OwnersChangedAt: r.part(p).headNow().OwnersChangedAt}
	a.Staged = r.part(p).index.of(q.Path) // before the snapshot is taken: see stagedIndex
	err = r.View(func(tx store.Txn) error {
		if q.Path.Key.IsZero() {
			h, err := meta.ReadHead(tx, p)
			a.Decided = h.Offset
			return err
		}
		s, ok, err := meta.LookupSecret(tx, p, q.Path)
		if err != nil {
			return err
		}
		if ok {
			a.Decided = s.ChangedOffset
		}
		if q.Set.IsZero() {
			return nil
		}
		if a.State, a.Shard, err = r.readShard(tx, q.Path, q.Set, rank); err != nil || a.State == state.ShardGood {
			return err
		}
		v, ok, err := meta.LookupVersion(tx, p, q.Path, q.Version)
		if ok && !v.Destroyed && v.ShareSet == q.Set { // else anybody could fill the queue
			r.reportLost(tx, v)
		}
		return err
	})
	if q.Probe {
		clear(a.Shard)
		a.Shard = nil
	}
	return a, err
}

// readShard reads this node's shard of a share set that was made for path. A shard of another path
// counts as damaged and is not handed out.
func (r *Replica) readShard(tx store.Txn, path dsv.Path, set dsv.ShareSet, rank int) (state.ShardState, []byte, error) {
	row, err := store.Value(tx, state.ShardKey(set))
	if err != nil {
		return state.ShardNotAsked, nil, err
	}
	if row == nil {
		return state.ShardMissing, nil, nil
	}
	b, err := r.seal.open(path, set, rank, row)
	if err != nil {
		return state.ShardDamaged, nil, nil
	}
	if s, err := shard.Parse(b); err != nil || s.Set != set || s.Rank != rank {
		return state.ShardDamaged, nil, nil
	}
	return state.ShardGood, b, nil
}
