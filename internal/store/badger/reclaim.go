package badger

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// Badger keeps a deleted or replaced row until a compaction meets it, and only further writes cause compactions. So a
// small store would grow by all that is written to it, and a purge would free nothing on a disk that takes no writes.

const (
	// reclaimInterval is how often the store checks whether it has space to reclaim.
	reclaimInterval = 5 * time.Second
	// minChanged is how many bytes must be written or deleted to justify a reclaim.
	minChanged = 4 << 20
	// minDeleted is how many deleted bytes justify one on a disk that fills up.
	minDeleted = 256 << 10
	// restFactor is the pause after a reclaim on a disk with room, as a multiple of the time that it took.
	restFactor = 9
	// mergeStep is about how many bytes one merge below the base level rewrites, and so needs twice for a moment.
	mergeStep = 32 << 20
	// reclaimPoll is how often a reclaim checks whether it can go on.
	reclaimPoll = 20 * time.Millisecond
)

// churn counts the bytes of the rows that were committed since the last reclaim.
type churn struct {
	written, deleted atomic.Int64
}

// reclaimLoop frees the space of deleted and replaced rows until the store is closed.
func (s *Store) reclaimLoop(engine reclaimer) {
	var rested time.Time
	for sleep.UntilTick(s.ctx, reclaimInterval) {
		written, deleted := s.churn.written.Load(), s.churn.deleted.Load()
		if !s.reclaimDue(written, deleted, time.Now().After(rested)) {
			continue
		}
		began := time.Now()
		err := s.reclaim(engine, mergeStep)
		rested = time.Now().Add(restFactor * time.Since(began))
		switch {
		case err == nil:
			s.churn.written.Add(-written)
			s.churn.deleted.Add(-deleted)
		case s.ctx.Err() == nil:
			s.opt.Logger.Warn("the space of deleted rows could not be freed; this node tries again", "err", err)
		}
	}
}

// reclaimDue reports whether a reclaim is worth its work, and has the room for it. With room on the disk it waits until
// half of the store has changed, so that its work stays in proportion to the writes.
func (s *Store) reclaimDue(written, deleted int64, rested bool) bool {
	if s.failed.Load() != nil || deleted < minDeleted && written+deleted < minChanged {
		return false
	}
	free, err := s.opt.free(s.opt.Dir)
	if err != nil {
		return false
	}
	var size, firstMerge int64
	for _, level := range s.db.Levels() {
		size += level.Size
		if level.Level == 0 || level.IsBaseLevel {
			firstMerge += level.Size
		}
	}
	// A merge that filled the disk would kill the process at its next commit. None writes more than the live rows.
	flushed := min(written, s.opt.memTable)
	merged := min(max(firstMerge+flushed, 2*mergeStep), max(size+flushed-deleted, 0))
	hasRoom := free >= max(flushed+merged+minChanged, cmp.Or(s.opt.ReserveFloor, s.opt.FreeFloor/2))
	urgent := free < 2*s.opt.FreeFloor && deleted >= minDeleted
	worthwhile := rested && written+deleted >= max(minChanged, size/2)
	return hasRoom && (urgent || worthwhile)
}

// reclaim removes from the files all rows that were deleted or replaced before it began.
func (s *Store) reclaim(engine reclaimer, step int64) error {
	at, err := s.rotate(engine)
	if err != nil {
		return err
	}
	// A merge keeps what an open transaction can see, and nothing would merge those rows again.
	for engine.Flushing() || s.snapshots.discardOld(s.db) < at {
		if !sleep.For(s.ctx, reclaimPoll) {
			return s.ctx.Err()
		}
	}
	return engine.MergeDown(s.ctx, step)
}

// rotate has the memtable written to a table, and returns the newest commit in it. It takes the place of a writable
// transaction, and keeps the invariant of wal as a commit does.
func (s *Store) rotate(engine reclaimer) (uint64, error) {
	for {
		select {
		case s.writer <- struct{}{}:
		case <-s.ctx.Done():
			return 0, s.ctx.Err()
		}
		if !engine.Flushing() {
			break
		}
		<-s.writer
		if !sleep.For(s.ctx, reclaimPoll) {
			return 0, s.ctx.Err()
		}
	}
	defer func() { <-s.writer }()
	defer s.watchForStall()()
	err := s.wal.sync()
	if err == nil {
		err = engine.RotateMemtable()
	}
	if err == nil {
		err = s.wal.afterCommit(0, 0)
	}
	if err != nil {
		return 0, s.fail(err)
	}
	s.moveCredit()
	return s.snapshots.last(), nil
}
