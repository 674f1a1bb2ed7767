package badger

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// reserveStep is how much of the write-ahead log one call of Reserve allocates. Rows may take half of it, since the
	// log adds to each.
	reserveStep = 1 << 20
	// spareBallast is the part of the ballast, as a divisor, that Reserve may use up. The rest lets the store open.
	spareBallast = 8
	// allocationStep is how far the log is allocated ahead of the commits, and allocationMargin how far at least.
	allocationStep   = 256 << 10
	allocationMargin = 64 << 10
)

// Reserve lets ReadWriteReserve write a little more on a disk with less than half of the floor free, even on one that
// is full to the last byte. It allocates the next part of the write-ahead log, so that no write to its memory map can
// fail, and shortens the ballast for that if it must. It does nothing while earlier calls have left enough.
func (s *Store) Reserve() {
	if !ownSync || !s.space.needsCredit() {
		return
	}
	select {
	case s.writer <- struct{}{}:
	case <-s.ctx.Done():
		return
	}
	defer func() { <-s.writer }()
	s.open.RLock()
	defer s.open.RUnlock()
	if s.ctx.Err() != nil || s.failed.Load() != nil {
		return
	}
	if s.space.needsCredit() && s.logHasStep() && !s.allocateStep() && s.shortenBallast() {
		s.allocateStep()
	}
}

// checkReserve returns nil if ReadWriteReserve may write so many bytes. Between ReserveFloor and half of the floor it
// allocates the log for them first, as Reserve does, but leaves the ballast alone. The caller is the writer.
func (s *Store) checkReserve(size int64) error {
	for {
		err := s.space.check(size, s.opt.FreeFloor/2)
		mayAllocate := errors.Is(err, store.ErrDiskFull) && s.aboveReserveFloor() && s.logHasStep()
		if !mayAllocate || !s.allocateStep() {
			return err
		}
	}
}

func (s *Store) aboveReserveFloor() bool {
	if s.opt.ReserveFloor == 0 {
		return false
	}
	free, err := s.opt.free(s.opt.Dir)
	return err == nil && free >= s.opt.ReserveFloor
}

// logHasStep reports whether the newest log can take another step. A new log, and the table that the old one becomes,
// would need much more space.
func (s *Store) logHasStep() bool {
	most := (s.wal.full - max(s.wal.table, s.wal.log)) / 2
	return s.space.currentCredit()+reserveStep/2 <= most
}

// allocateStep adds a step to the credit, and reports whether the disk had the space.
func (s *Store) allocateStep() bool {
	if s.wal.allocate(reserveStep) != nil {
		return false
	}
	s.space.addCredit(reserveStep / 2)
	return true
}

// moveCredit allocates the credit again in a log that has just begun, or else gives it up.
func (s *Store) moveCredit() {
	if credit := s.space.currentCredit(); credit > 0 && s.wal.allocate(2*credit) != nil {
		s.space.addCredit(-credit)
	}
}

// shortenBallast frees one step of the ballast, and reports whether it could. The ballast is written again once there
// is room.
func (s *Store) shortenBallast() bool {
	f, err := os.OpenFile(filepath.Join(s.opt.Dir, ballastName), os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil || info.Size()-reserveStep < s.opt.Ballast-s.opt.Ballast/spareBallast {
		return false
	}
	defer s.startBallast()
	return errors.Join(f.Truncate(info.Size()-reserveStep), f.Sync()) == nil
}

// allocate gives the newest log the blocks for so many more bytes.
func (w *wal) allocate(bytes int64) error {
	if w.file == nil {
		return errors.ErrUnsupported
	}
	f, err := os.OpenFile(w.file.Name(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	var end int64
	if err == nil {
		end = min(max(disk.Allocated(info), w.log)+bytes, info.Size())
		err = fallocate(f, end)
	}
	if err == nil {
		w.allocated = end
	}
	return errors.Join(err, f.Close())
}

// allocateFor gives the newest log the blocks for a commit, or returns ErrDiskFull. Another program can take all free
// space at once, and a write to the memory map would then kill the process. It ignores all other errors, since some file
// systems cannot allocate ahead.
func (w *wal) allocateFor(rows, bytes int64) error {
	need := logBytes(rows, bytes) + allocationMargin
	if w.log+need <= w.allocated {
		return nil
	}
	err := w.allocate(need + allocationStep)
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
	}
	if err != nil {
		w.allocated = w.log + need + allocationStep
	}
	return nil
}

// needsCredit reports whether ReadWriteReserve depends on its credit, and has too little of it.
func (f *spaceGuard) needsCredit() bool {
	if f.lock == nil || f.opt.FreeFloor == 0 {
		return false
	}
	free, err := f.opt.free(f.opt.Dir)
	f.mu.Lock()
	defer f.mu.Unlock()
	return err == nil && !f.gone() && free < f.opt.FreeFloor/2 && f.credit < max(f.refused, reserveStep/4)
}

func (f *spaceGuard) currentCredit() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.credit
}

func (f *spaceGuard) addCredit(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.credit += bytes
}
