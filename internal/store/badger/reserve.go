package badger

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/disk"
)

const (
	// reserveStep is how much of the write-ahead log one call of Reserve allocates. Rows may take half of it, since the
	// log adds to each.
	reserveStep = 1 << 20
	// spareBallast is the part of the ballast, as a divisor, that Reserve may use up. The rest lets the store open.
	spareBallast = 8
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
	// A new log, and the table that the old one becomes, would need much more space.
	most := (s.wal.full - max(s.wal.table, s.wal.log)) / 2
	if !s.space.needsCredit() || s.space.currentCredit()+reserveStep/2 > most {
		return
	}
	err := s.wal.allocate(reserveStep)
	if err != nil && s.shortenBallast() {
		err = s.wal.allocate(reserveStep)
	}
	if err == nil {
		s.space.addCredit(reserveStep / 2)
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
	f, err := os.OpenFile(w.file.Name(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = fallocate(f, min(disk.Allocated(info)+bytes, info.Size()))
	}
	return errors.Join(err, f.Close())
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
