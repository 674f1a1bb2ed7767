package replica

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// scrubInterval is how often all shards are read although nothing has happened, because disks lose data silently.
	scrubInterval = 7 * 24 * time.Hour
	// scrubRetryInterval is the wait after a failed scrub at the start, for example because the disk was full.
	scrubRetryInterval = 10 * time.Second
	// scrubBatchSize is how many versions are checked in one store transaction.
	scrubBatchSize = 256
)

// pace throttles a scrub: after each page, it sleeps this many times as long as the page took.
type pace int

const (
	fullSpeed  pace = 0 // A scrub at full speed also skips the search for orphan shards.
	background pace = 10
)

func (p pace) sleep(ctx context.Context, began time.Time) {
	sleep.For(ctx, time.Duration(p)*time.Since(began))
}

// scrubber compares the stored shards with the versions. It notes those that are missing or damaged, and removes
// those of destroyed versions, unless they are kept for backups, and those that have long belonged to no version.
type scrubber struct {
	*env
	db         *Database
	partitions *Partitions
	identity   *StoreIdentity
	shards     *Shards
	repairs    *Repairs
	onChecked  func() // may be nil
}

// run scrubs at once and at full speed after an unclean close, and then once in scrubInterval in the background.
func (s *scrubber) run(ctx context.Context) {
	if !s.identity.clean {
		for !s.scrubAfterCrash(ctx) && ctx.Err() == nil {
			sleep.For(ctx, scrubRetryInterval)
		}
	}
	s.shards.checked.Store(true)
	// The first wait is random, so that a node that restarts often is scrubbed too.
	for wait := rand.N(scrubInterval); sleep.For(ctx, wait); {
		wait = scrubInterval
		if !s.scrub(ctx, background) {
			wait = time.Hour
		}
	}
}

// scrubAfterCrash reports whether this store now knows which shards it lacks, and has durably noted that.
func (s *scrubber) scrubAfterCrash(ctx context.Context) bool {
	if !s.scrub(ctx, fullSpeed) || s.db.delete(ctx, state.UncheckedKey()) != nil {
		return false
	}
	if s.onChecked != nil {
		s.onChecked()
	}
	return true
}

// scrubNewRank finds the missing shards of a partition, if this node has just got a rank there.
func (s *scrubber) scrubNewRank(ctx context.Context, p *partitionState) error {
	if !p.newRank.Load() || !s.identity.Joined(p.id) {
		return nil
	}
	if p.conf.Load().Rank(p.id, s.node) < 0 { // The applier may not have published the CONFIG yet.
		return nil
	}
	if err := s.scrubPartition(ctx, p.id, fullSpeed); err != nil {
		return err
	}
	if err := s.db.delete(ctx, state.NewRankKey(p.id)); err != nil {
		return err
	}
	p.newRank.Store(false)
	return nil
}

// scrub checks each partition, once this store has joined it or it has stopped. It reports whether it came to the end.
func (s *scrubber) scrub(ctx context.Context, pace pace) bool {
	for _, p := range s.partitions.data {
		for !s.identity.Joined(p.id) && !p.stopped() {
			if !sleep.For(ctx, joinInterval) {
				return false
			}
		}
		if err := s.scrubPartition(ctx, p.id, pace); err != nil {
			if ctx.Err() == nil {
				s.logger.Error("the shards of a partition could not be checked", "partition", p.id, "err", err)
			}
			return false
		}
	}
	return true
}

func (s *scrubber) scrubPartition(ctx context.Context, p dsv.Partition, pace pace) error {
	known := knownShards{readAt: s.partitions.Head(p).E}
	var next []byte
	for ctx.Err() == nil {
		began := time.Now()
		var err error
		next, err = s.scrubPage(ctx, p, next, &known)
		if err != nil {
			return err
		}
		if next == nil && pace == fullSpeed {
			return nil
		}
		pace.sleep(ctx, began)
		if next == nil {
			return s.dropOrphans(ctx, p, pace, known)
		}
	}
	return ctx.Err()
}

// scrubPage checks the versions that follow the key after, and adds them to known. next is nil on the last page.
func (s *scrubber) scrubPage(
	ctx context.Context, p dsv.Partition, after []byte, known *knownShards,
) (next []byte, err error) {
	var missing []state.ShardRef
	var destroyed []dsv.ShareSet
	err = s.db.View(func(tx store.Txn) (err error) {
		var page []meta.Version
		page, next, err = meta.Versions(tx, p, after, scrubBatchSize)
		if err != nil {
			return err
		}
		for _, v := range page {
			known.tags = append(known.tags, tagOf(v.ShareSet))
			if v.Destroyed {
				_, err := tx.Get(state.ShardKey(v.ShareSet))
				if err == nil && state.Absent(tx, state.KeptKey(p, v.Path, v.Number)) {
					destroyed = append(destroyed, v.ShareSet)
				}
				continue
			}
			found, b, err := s.shards.readVerified(tx, v)
			clear(b)
			if err != nil {
				return err
			}
			if found.Lost() {
				missing = append(missing, refOf(v))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		if err := s.repairs.NoteMissing(ctx, missing...); err != nil {
			return nil, err
		}
	}
	if len(destroyed) > 0 {
		err = s.shards.update(ctx, store.ReadWriteReserve, withSync, func(tx store.Txn, out *shardChanges) error {
			return dropShards(tx, out, destroyed...)
		})
	}
	return next, err
}
