package replica

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// auditEvery is how often all shards are read although nothing has happened: disks lose data
// silently.
const auditEvery = 7 * 24 * time.Hour

// auditAgain is the pause after a check that failed, for example because the disk was full.
const auditAgain = 10 * time.Second

// auditLoop compares the shards of this node with the versions: at once and at full speed after an
// unclean close, and else once in auditEvery, with rests.
func (r *Replica) auditLoop(ctx context.Context) {
	for !r.cfg.Clean && !(r.audit(ctx, 0) && r.noteChecked(ctx)) && ctx.Err() == nil { // till then nobody knows what is lost
		sleep.For(ctx, auditAgain)
	}
	r.checked.Store(true)
	// The first wait is random, so that a node that often starts anew has its turn, too.
	for wait := rand.N(auditEvery); sleep.For(ctx, wait); {
		if wait = auditEvery; !r.audit(ctx, 10) {
			wait = time.Hour
		}
	}
}

// noteChecked notes that this store knows which shards it lacks, and reports whether that is stored.
func (r *Replica) noteChecked(ctx context.Context) bool {
	err := r.change(ctx, store.ReadWriteReserve, func(tx store.Txn) error { _, err := tx.Delete(state.UncheckedKey()); return err })
	if err == nil && r.cfg.Checked != nil {
		r.cfg.Checked()
	}
	return err == nil
}

// audit looks for every shard that this node should have. A missing or damaged one is stored as a
// hole, which repair fills. What is left of destroyed versions is removed, and if rest > 0, so are
// shards that have long belonged to no version. Each partition waits until this store has joined
// it, or it has stopped. After each page it pauses rest times as long as the page took. It reports whether it came to
// the end.
func (r *Replica) audit(ctx context.Context, rest time.Duration) bool {
	for _, p := range r.parts {
		for !r.joined(p.id) && p.diverged.Load() == nil {
			if !sleep.For(ctx, joinEvery) {
				return false
			}
		}
		if err := r.auditPartition(ctx, p.id, rest); err != nil {
			if ctx.Err() == nil {
				r.cfg.Logger.Error("the shards of a partition could not be checked", "partition", p.id, "err", err)
			}
			return false
		}
	}
	return true
}

// auditAtOnce is how many versions are checked in one snapshot.
const auditAtOnce = 256

func (r *Replica) auditPartition(ctx context.Context, p dsv.Partition, rest time.Duration) error {
	var next []byte
	var known []uint64
	e := r.part(p).headNow().E
	for ctx.Err() == nil {
		began := time.Now()
		var lost []state.ShardRef
		var gone []dsv.ShareSet
		err := r.View(func(tx store.Txn) (err error) {
			var page []meta.Version
			if page, next, err = meta.Versions(tx, p, next, auditAtOnce); err != nil {
				return err
			}
			for _, v := range page {
				known = append(known, tagOf(v.ShareSet))
				if v.Destroyed {
					if _, err := tx.Get(state.ShardKey(v.ShareSet)); err == nil {
						gone = append(gone, v.ShareSet)
					}
					continue
				}
				found, b, err := r.ownShard(tx, v)
				clear(b)
				if err != nil {
					return err
				}
				if found == state.ShardMissing || found == state.ShardDamaged {
					lost = append(lost, lostOf(v))
				}
			}
			return nil
		})
		if err == nil && len(lost) > 0 {
			err = r.NoteHoles(ctx, lost...)
		}
		if err == nil && len(gone) > 0 {
			err = r.changeShards(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *applied) error { return dropShards(tx, out, gone...) })
		}
		if err != nil || next == nil && rest == 0 { // a check at full speed skips the search for strays
			return err
		}
		sleep.For(ctx, rest*time.Since(began))
		if next == nil {
			return r.dropStrays(ctx, p, rest, known, e)
		}
	}
	return ctx.Err()
}

// ownShard reads this node's shard of a version, and checks it against its digest. The state is
// ShardNotAsked if this node should have none, or if the shard is as it was stored and the digest from an earlier log is another:
// that may come from a false state, and a repair would then put a made-up shard in its place.
func (r *Replica) ownShard(tx store.Txn, v meta.Version) (state.ShardState, []byte, error) {
	rank, err := r.Rank(v.Path.NS)
	if errors.Is(err, ErrNotHolder) || rank >= len(v.Digests) {
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, err
	}
	found, b, err := r.readShard(tx, v.Path, v.ShareSet, rank)
	if found == state.ShardGood && shard.Check(r.cfg.Quorum, b, v.ShareSet, rank, v.Digests[rank]) != nil {
		if clear(b); v.CommittedOffset < r.cfg.Log.First() {
			return state.ShardNotAsked, nil, nil
		}
		return state.ShardDamaged, nil, nil
	}
	return found, b, err
}
