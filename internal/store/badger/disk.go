package badger

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// spaceGuard refuses writes while free space is below the floor: Badger writes through memory maps of sparse files, so
// a full disk would kill the process. It also refuses writes once the store is Gone, because no restart would find
// them.
type spaceGuard struct {
	opt           Options
	lock          fs.FileInfo // the store's lock file, or nil in memory
	configuredDir string      // the directory as the operator named it, whereas opt.Dir is pinned

	mu       sync.Mutex
	measured time.Time // when free was measured
	free     int64
	credit   int64 // what is left of startCredit, and of what Store.Reserve has added
	refused  int64 // the size of the last write that the credit did not cover
}

// startCredit is how many bytes ReadWriteReserve may write below its floor in a store that was opened on a full disk.
// They come from the space of the ballast, and are enough for a node to rejoin its cluster.
const startCredit = 4 << 20

// measureInterval is how long a measurement of free space is reused.
const measureInterval = 100 * time.Millisecond

// check returns ErrDiskFull if writing size bytes would leave less than low bytes free, and ErrGone if the
// store's files are gone. A low of 0 sets no limit.
func (f *spaceGuard) check(size, low int64) (err error) {
	if f.lock == nil && low == 0 {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.measured) >= measureInterval {
		if f.gone() {
			return store.ErrGone
		}
		f.free, err = f.opt.free(f.opt.Dir)
		if err != nil {
			return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
		}
		f.measured = time.Now()
		if f.free >= f.opt.FreeFloor/2 { // The space behind the credit may be used up from now on.
			f.credit = 0
		}
	}

	if f.free-size >= low {
		return nil
	}
	mayUseReserve := low < f.opt.FreeFloor
	if mayUseReserve && size <= f.credit {
		f.credit -= size
		f.refused = 0
		return nil
	}
	if mayUseReserve {
		f.refused = size
	}
	if low > 0 {
		return fmt.Errorf("%w: %d bytes free, floor %d", store.ErrDiskFull, f.free, low)
	}
	return nil
}

// makeRoom ensures that there is space to open the store: opening turns the write-ahead logs that a crash left into
// tables, and begins a new one. If necessary, makeRoom deletes the ballast, and if that is not enough, it returns
// ErrDiskFull. The result full says that less than half of the floor is free.
func makeRoom(opt Options) (full bool, err error) {
	if opt.FreeFloor == 0 {
		return false, nil
	}
	need := opt.memTable / 3
	logs, errListing := dataFiles(opt.Dir, ".mem")
	for _, path := range logs {
		info, err := os.Stat(path)
		if err != nil {
			return false, err
		}
		need += disk.Allocated(info)
	}

	free, err := opt.free(opt.Dir)
	if err == nil && free < need {
		err = os.Remove(filepath.Join(opt.Dir, ballastName))
		switch {
		case err == nil:
			opt.Logger.Warn("the disk is full, so the store deleted its ballast file to open. See docs/runbooks/disk-full.md")
			free, err = opt.free(opt.Dir)
		case errors.Is(err, os.ErrNotExist):
			err = nil
		}
	}
	if err == nil && free < need {
		err = fmt.Errorf("%w: %d bytes free, opening needs %d", store.ErrDiskFull, free, need)
	}
	return free < opt.FreeFloor/2, errors.Join(errListing, err)
}

// CouldOpen reports whether the store in dir would certainly have room to open, given the free bytes of its disk.
func CouldOpen(dir string, free int64) bool {
	const worstCase = memTableSize/3 + 2*memTableSize // what makeRoom needs for two full logs
	_, err := os.Stat(filepath.Join(dir, ballastName))
	ballastSuffices := err == nil && !disk.LacksInodes(dir)
	return ballastSuffices || free >= worstCase
}

const (
	ballastName          = "BALLAST"
	ballastRetryInterval = 10 * time.Second
)

// startBallast runs keepBallast in the background, unless it runs already.
func (s *Store) startBallast() {
	if s.keepsBallast.CompareAndSwap(false, true) {
		s.ballast.Go(func() {
			defer s.keepsBallast.Store(false)
			s.keepBallast()
		})
	}
}

// keepBallast writes the ballast as soon as there is room for it. It returns once the ballast exists
// or the store is closed.
func (s *Store) keepBallast() {
	for {
		exists, err := writeBallast(s.opt)
		if err != nil {
			s.opt.Logger.Warn("the ballast could not be written; this node tries again", "err", err)
		}
		if exists || !sleep.For(s.ctx, ballastRetryInterval) {
			return
		}
	}
}

// writeBallast writes the ballast file if it is missing and there is room, and reports whether it exists now.
// The bytes are random, since zeros take no space on some file systems and in some copies.
func writeBallast(opt Options) (exists bool, err error) {
	path := filepath.Join(opt.Dir, ballastName)
	info, err := os.Stat(path)
	complete := err == nil && info.Size() == opt.Ballast && disk.Allocated(info) >= info.Size()
	if opt.Ballast == 0 || complete {
		return true, nil
	}

	free, err := opt.free(opt.Dir)
	if err != nil || free-opt.Ballast < opt.FreeFloor {
		return false, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return false, err
	}
	_, err = io.CopyN(f, newRandomStream(), opt.Ballast)
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return false, errors.Join(err, os.Remove(path))
	}
	return true, nil
}
