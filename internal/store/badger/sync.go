package badger

import (
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/store"
)

// maxSyncDelay is the longest time that a sync is put off so that more commits can share it.
const maxSyncDelay = 8 * time.Millisecond

// sync returns once a commit and all earlier ones are durable. It implements group commit: callers that arrive during a
// sync share the next one. A sync costs processor time too, so if several callers wait, the next sync is put off by
// twice the duration of the last one, up to maxSyncDelay. A lone caller causes no such delay.
func (s *Store) sync(at uint64) error {
	s.syncMu.Lock()
	defer s.syncMu.Unlock()
	s.waiting++
	defer func() { s.waiting-- }()
	for s.durable < at {
		if err := s.failed.Load(); err != nil {
			return *err
		}
		if s.syncing {
			s.syncEnded.Wait()
			continue
		}
		s.syncing = true
		s.syncMu.Unlock()

		time.Sleep(time.Until(s.nextSync))
		began := time.Now()
		newest := s.snapshots.last()
		endStallWatch := s.watchForStall()
		err := s.wal.sync()
		endStallWatch()
		s.syncs.Done(began)

		s.syncMu.Lock()
		s.syncing = false
		s.nextSync = time.Time{}
		if s.waiting > 1 {
			s.nextSync = time.Now().Add(min(2*time.Since(began), maxSyncDelay))
		}
		if err == nil {
			s.durable = newest
		} else {
			_ = s.fail(err)
		}
		s.syncEnded.Broadcast()
	}
	return nil
}

// stallTimeout is how long a disk operation may take before the disk counts as stalled. The timeout of a request is one
// second longer.
const stallTimeout = 3 * time.Second

// Stalled reports whether a sync or a writable transaction has been in progress for three seconds.
func (s *Store) Stalled() bool { return s.overdue.Load() > 0 }

// Slow reports whether the disk is Stalled, or has lately taken about a second or more for each sync.
func (s *Store) Slow() bool { return s.Stalled() || s.syncs.Slow() }

// watchForStall makes Stalled true after stallTimeout, until stop is called. The caller must call stop exactly once.
func (s *Store) watchForStall() (stop func()) {
	timer := time.AfterFunc(stallTimeout, func() {
		s.overdue.Add(1)
		s.opt.Logger.Error("the disk hangs, or the machine is overloaded, so this node takes no writes for now. " +
			"See docs/runbooks/disk-damaged.md")
	})
	return func() {
		if !timer.Stop() {
			s.overdue.Add(-1)
		}
	}
}

// syncSoon starts a sync after SyncWithin, unless one is planned already.
func (s *Store) syncSoon() {
	if !s.syncPlanned.CompareAndSwap(false, true) {
		return
	}
	time.AfterFunc(store.SyncWithin, func() {
		s.syncPlanned.Store(false)
		_ = s.sync(s.snapshots.last()) // A failed sync stops the store, so the next transaction reports the error.
	})
}

// fail stops the store, and returns ErrFailed with the first cause that was given. After a failed write or sync
// the contents of the disk are unknown, so no later answer could be trusted.
func (s *Store) fail(cause error) error {
	err := fmt.Errorf("%w: %w", store.ErrFailed, cause)
	if s.failed.CompareAndSwap(nil, &err) {
		s.opt.Logger.Error("the store stops because its disk failed. See docs/runbooks/disk-damaged.md", "error", cause)
	}
	return *s.failed.Load()
}
