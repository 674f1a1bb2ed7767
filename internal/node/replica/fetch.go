package replica

import (
	"context"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// FetchRequest asks a holder about one secret, or about a whole namespace if Path has no key.
type FetchRequest struct {
	Path dsv.Path
	// Set, unless it is zero, asks for the holder's shard of that share set too.
	Set dsv.ShareSet
	// Version is the number of the version that has Set, according to the requester.
	Version uint64
	// Probe asks only for the state of the shard, and not for its bytes.
	Probe bool
	// ShardOnly means that the requester needs no evidence of the newest state, because it knows the version already or
	// may return an older one. Then even a store that has not joined responds.
	ShardOnly bool
	// Next is the first offset that the requester has not applied. A holder that has not applied it either need not
	// look the secret up.
	Next int64
	// Mounts narrows a request about a namespace to the mounts that begin with it, so that no write of a secret delays
	// the read.
	Mounts bool
	// Describe asks for FetchResponse.Effects.
	Describe bool
	// Batch, in a ShardOnly request about a namespace, asks for several shards of that namespace.
	Batch []state.ShardRef
}

// MaxBatchShard is the size of the largest shard that a batch may ask for, in bytes.
const MaxBatchShard = 8 << 10

// MaxStaged is how many transactions a FetchResponse names at most.
const MaxStaged = 256

// FetchResponse is a holder's response to a FetchRequest. All of it reflects a time after the request arrived.
type FetchResponse struct {
	Store dsv.StoreID
	// Decided is an offset up to which the requester must apply the log, to know all that this holder has applied about
	// the secret. It is the offset of the secret's newest change, or -1 if there is none. For a namespace, and if the
	// holder has applied nothing from Next on, it is the offset of the newest applied record.
	Decided int64
	// HoldersChangedAt is the offset of the newest holder change that the holder has applied, or 0.
	HoldersChangedAt int64
	// Staged are the undecided transactions that would change the secret. If it has MaxStaged entries, there may be
	// more.
	Staged []dsv.TxID
	// Effects describe the first transactions of Staged.
	Effects []Effect
	State   state.ShardState
	Shard   []byte
	// Batch has the shards of FetchRequest.Batch. One that the holder does not serve is empty.
	Batch [][]byte
}

// Wipe overwrites and drops the shards.
func (a *FetchResponse) Wipe() {
	clear(a.Shard)
	a.Shard = nil
	crypt.Wipe(a.Batch)
	clear(a.Batch)
}

// Fetch answers a FetchRequest from one snapshot of the store. It asks for no rights and records nothing, so only
// package holder calls it. Each guard runs on that snapshot before any shard is read, and can refuse the request.
func (s *Shards) Fetch(_ context.Context, q FetchRequest, guards ...func(store.Txn) error) (FetchResponse, error) {
	p := s.partitions.PartitionOf(q.Path.NS)
	if err := s.health.CanRead(p); err != nil {
		return FetchResponse{}, err
	}
	rank, err := s.partitions.Rank(q.Path.NS)
	if err != nil {
		return FetchResponse{}, err
	}
	// A store whose JOIN is not applied may have lost what this node acknowledged, so it confirms no state (I9).
	if !q.ShardOnly && !s.identity.Joined(p) {
		return FetchResponse{}, ErrNotJoined
	}
	s.partitions.Demand()
	holdersChangedAt := s.partitions.Head(p).HoldersChangedAt
	// The staged transactions are read before the snapshot, so one that is decided meanwhile shows in at least one of
	// the two (I9).
	a := s.Undecided(q)
	a.HoldersChangedAt = holdersChangedAt
	a.Decided = -1
	screen := s.screenFor(q)
	err = s.db.View(func(tx store.Txn) (err error) {
		for _, guard := range guards {
			if err := guard(tx); err != nil {
				return err
			}
		}
		if len(q.Batch) > 0 {
			a.Staged = nil
			a.Batch, err = s.serveBatch(tx, p, q.Batch, rank, screen)
			return err
		}
		a.Decided, err = decidedAt(tx, p, q)
		if err != nil || q.Path.Key.IsZero() || q.Set.IsZero() {
			return err
		}
		a.State, a.Shard, err = s.serveShard(tx, p, state.ShardRef{Path: q.Path, Version: q.Version, Set: q.Set}, rank, screen)
		return err
	})
	if q.Probe || err != nil {
		a.Wipe()
	}
	return a, err
}

// destroyedScreen has what a Fetch needs in order never to serve the shard of a destroyed version.
type destroyedScreen struct {
	needed   bool                // the store may have such a shard
	stagedIn map[dsv.TxID][]byte // the keys of the rows that have the staged ones of the requested transactions
}

// screenFor must be called before the snapshot is taken, which may still have what is removed meanwhile.
func (s *Shards) screenFor(q FetchRequest) destroyedScreen {
	screen := destroyedScreen{needed: s.mayHaveDestroyed()}
	if !screen.needed {
		return screen
	}
	screen.stagedIn = map[dsv.TxID][]byte{q.Set.Tx: s.stagedRowKey(q.Set.Tx)}
	for _, ref := range q.Batch {
		screen.stagedIn[ref.Set.Tx] = s.stagedRowKey(ref.Set.Tx)
	}
	return screen
}

// serveShard reads a shard for a Fetch. If the shard is missing or damaged, it reports that for repair.
func (s *Shards) serveShard(
	tx store.Txn, p dsv.Partition, q state.ShardRef, rank int, screen destroyedScreen,
) (state.ShardState, []byte, error) {
	if screen.needed {
		if ok, err := s.mayServe(tx, p, q, screen.stagedIn[q.Set.Tx]); !ok {
			return state.ShardMissing, nil, err
		}
	}
	found, b, err := s.readShard(tx, q.Path, q.Set, rank)
	if err != nil || found == state.ShardGood {
		return found, b, err
	}
	// Only the shard of an existing version is reported. Otherwise anybody could fill the queue of reports.
	v, ok, err := meta.LookupVersion(tx, p, q.Path, q.Version)
	if ok && !v.Destroyed && v.ShareSet == q.Set {
		s.reportMissing(tx, v)
	}
	return found, nil, err
}

// serveBatch returns FetchResponse.Batch. The caller must wipe it, even after an error.
func (s *Shards) serveBatch(
	tx store.Txn, p dsv.Partition, batch []state.ShardRef, rank int, screen destroyedScreen,
) (shards [][]byte, err error) {
	shards = make([][]byte, len(batch))
	for i, ref := range batch {
		_, shards[i], err = s.serveShard(tx, p, ref, rank, screen)
		if err != nil {
			return shards, err
		}
		if len(shards[i]) > MaxBatchShard {
			return shards, dsv.Invalid("batch", "names a shard that is so large that it must be fetched alone")
		}
	}
	return shards, nil
}

// mayServe reports whether the requested share set certainly does not belong to a destroyed version. The requester may
// lie about the version that has it. stagedIn is the key of the row that may have its transaction, or nil.
func (s *Shards) mayServe(tx store.Txn, p dsv.Partition, q state.ShardRef, stagedIn []byte) (bool, error) {
	if s.checked.Load() { // Then the shards of versions that were destroyed by number are gone.
		secret, _, err := meta.LookupSecret(tx, p, q.Path)
		if err != nil || secret.GetDestroyedTo() == 0 {
			return err == nil, err
		}
	}
	v, ok, err := meta.LookupVersion(tx, p, q.Path, q.Version)
	if err != nil {
		return false, err
	}
	if ok && v.ShareSet == q.Set {
		return !v.Destroyed, nil
	}
	// The requester may have applied a COMMIT that this node has not.
	staged, err := state.ReadStaged(tx, stagedIn, q.Set.Tx)
	return staged != nil, err
}

// decidedAt returns FetchResponse.Decided. The secret's row may have to come from the disk, so it is read only if it
// could tell the requester something new.
func decidedAt(tx store.Txn, p dsv.Partition, q FetchRequest) (int64, error) {
	if q.Mounts {
		return meta.MountsChangedAt(tx, p)
	}
	applied, err := meta.ReadOffset(tx, p)
	if err != nil || q.Path.Key.IsZero() || applied < q.Next {
		return applied, err
	}
	secret, ok, err := meta.LookupSecret(tx, p, q.Path)
	if !ok {
		return -1, err
	}
	return secret.ChangedOffset, nil
}

// readShard reads this node's shard of a share set. A shard that was made for another path counts as damaged, and is
// not handed out.
func (s *Shards) readShard(tx store.Txn, path dsv.Path, set dsv.ShareSet, rank int) (state.ShardState, []byte, error) {
	row, err := store.Value(tx, state.ShardKey(set))
	if err != nil {
		return state.ShardNotAsked, nil, err
	}
	if row == nil {
		return state.ShardMissing, nil, nil
	}
	b, err := s.cipher.Open(path, set, rank, row)
	if err != nil {
		return state.ShardDamaged, nil, nil
	}
	if parsed, err := shard.Parse(b); err != nil || parsed.Set != set || parsed.Rank != rank {
		return state.ShardDamaged, nil, nil
	}
	return state.ShardGood, b, nil
}

// readVerified reads this node's shard of a version, and checks it against its digest. The state is ShardNotAsked if
// this node should have no shard.
//
// It is also ShardNotAsked if the shard is as it was stored, but differs from a digest out of an earlier log. That
// digest may come from a forged snapshot, and a repair would then replace the genuine shard with a forged one.
func (s *Shards) readVerified(tx store.Txn, v meta.Version) (state.ShardState, []byte, error) {
	rank, err := s.partitions.Rank(v.Path.NS)
	if errors.Is(err, ErrNotHolder) || rank >= len(v.Digests) {
		return state.ShardNotAsked, nil, nil
	}
	if err != nil {
		return state.ShardNotAsked, nil, err
	}
	found, b, err := s.readShard(tx, v.Path, v.ShareSet, rank)
	if found != state.ShardGood || shard.Check(s.quorum, b, v.ShareSet, rank, v.Digests[rank]) == nil {
		return found, b, err
	}
	clear(b)
	if v.CommittedOffset < s.log.FirstOffset() {
		return state.ShardNotAsked, nil, nil
	}
	return state.ShardDamaged, nil, nil
}
