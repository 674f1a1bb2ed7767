package badger

import (
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/store"
)

// sync returns when a commit and all before it are on the disk. Calls that come while a sync
// is under way share the next one. Where several wait, the next sync comes after a rest of
// twice what the last one took, 8 ms at most, so that more of them share it: a sync costs processor time
// as well. A call that waits alone never rests.
func (s *Store) sync(at uint64) error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.waiting++
	defer func() { s.waiting-- }()
	for s.durable < at {
		if err := s.failed.Load(); err != nil {
			return *err
		}
		if s.underway {
			s.synced.Wait()
			continue
		}
		s.underway = true
		s.syncing.Unlock()
		time.Sleep(time.Until(s.rested))
		began := time.Now()
		newest := s.snapshots.last()
		done := s.watch()
		err := s.wal.sync()
		done()
		s.syncing.Lock()
		s.underway = false
		s.rested = time.Time{}
		if s.waiting > 1 {
			s.rested = time.Now().Add(min(2*time.Since(began), 8*time.Millisecond))
		}
		if err == nil {
			s.durable = newest
		} else {
			_ = s.fail(err)
		}
		s.synced.Broadcast()
	}
	return nil
}

// hangsAfter is how long the disk may take. A request has a second more.
const hangsAfter = 3 * time.Second

// Hangs reports whether a sync, or a transaction that may write, has been under way for three seconds.
func (s *Store) Hangs() bool { return s.late.Load() > 0 }

// watch counts an operation on the disk as late from hangsAfter until done is called.
func (s *Store) watch() (done func()) {
	timer := time.AfterFunc(hangsAfter, func() {
		s.late.Add(1)
		s.opt.Logger.Error("the disk hangs, or it or the machine is far too slow: this node takes no writes until it goes on")
	})
	return func() {
		if !timer.Stop() {
			s.late.Add(-1)
		}
	}
}

// syncSoon starts a sync after SyncWithin, unless one is planned already.
func (s *Store) syncSoon() {
	if s.soon.CompareAndSwap(false, true) {
		time.AfterFunc(store.SyncWithin, func() {
			s.soon.Store(false)
			_ = s.sync(s.snapshots.last()) // if it fails, all that follows fails
		})
	}
}

// fail stops the store. After a failed write or sync it is not known what is on the disk, so
// no later answer could be trusted. The first cause is kept.
func (s *Store) fail(cause error) error {
	err := fmt.Errorf("%w: %w", store.ErrFailed, cause)
	if s.failed.CompareAndSwap(nil, &err) {
		s.opt.Logger.Error("the store stops, its disk failed", "error", cause)
	}
	return *s.failed.Load()
}
