package badger

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/store"
)

// floor refuses writes while the free space is low. Badger writes through memory maps of
// sparse files, so a full disk would kill the process. It also refuses them once the store is Gone: no restart would find them.
type floor struct {
	opt   Options
	lock  fs.FileInfo // the store's lock file; nil in memory
	named string      // the directory as the operator has named it; opt.Dir is pinned

	mu     sync.Mutex
	at     time.Time // of the last look
	free   int64
	credit int64 // bytes that ReadWriteReserve may still write without looking, see startCredit
}

// startCredit is what a store that was opened on a full disk may write from the room of its
// ballast: enough for a node to become a member again.
const startCredit = 4 << 20

const floorEvery = 100 * time.Millisecond

// check returns ErrDiskFull if size more bytes would go below low.
func (f *floor) check(size, low int64) (err error) {
	if f.lock == nil && low == 0 {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.at) >= floorEvery {
		if f.gone() {
			return store.ErrGone
		}
		if f.free, err = f.opt.free(f.opt.Dir); err != nil {
			return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
		}
		f.at = time.Now()
	}
	if f.free-size < low && low < f.opt.FreeFloor && size <= f.credit {
		f.credit -= size
		return nil
	}
	if f.free-size < low && low > 0 {
		return fmt.Errorf("%w: %d bytes free, floor %d", store.ErrDiskFull, f.free, low)
	}
	return nil
}

// makeRoom returns whether the disk is full, so that the store has to open with little room.
// It gives up the ballast then. If even that is too little, it returns ErrDiskFull. Opening
// writes tables of what a crash left in the logs, and begins a new log.
func makeRoom(opt Options) (full bool, err error) {
	if opt.FreeFloor == 0 {
		return false, nil
	}
	need := opt.memTable / 3
	logs, unlisted := dataFiles(opt.Dir, ".mem")
	for _, path := range logs {
		var st syscall.Stat_t // logs are sparse
		if err := syscall.Stat(path, &st); err != nil {
			return false, &os.PathError{Op: "stat", Path: path, Err: err}
		}
		need += st.Blocks * 512
	}
	have, err := opt.free(opt.Dir)
	if err == nil && have < need {
		if err = os.Remove(filepath.Join(opt.Dir, ballastName)); err == nil {
			opt.Logger.Warn("the disk is full: the store gives up its ballast to open, and makes it anew when there is room")
			have, err = opt.free(opt.Dir)
		} else if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
	}
	if err == nil && have < need {
		err = fmt.Errorf("%w: %d bytes free, opening needs %d", store.ErrDiskFull, have, need)
	}
	return have < opt.FreeFloor/2, errors.Join(unlisted, err)
}

// CouldOpen reports whether the store in dir would surely have room to open, with so many bytes free.
func CouldOpen(dir string, free int64) bool {
	_, err := os.Stat(filepath.Join(dir, ballastName))
	return err == nil && !disk.LacksInodes(dir) || free >= memTableSize/3+2*memTableSize // see makeRoom
}

const (
	ballastName  = "BALLAST"
	ballastEvery = 10 * time.Second
)

// keepBallast writes the ballast as soon as there is room for it, and returns when it is there
// or the store is closed.
func (s *Store) keepBallast() {
	for {
		ok, err := writeBallast(s.opt)
		if err != nil {
			s.opt.Logger.Warn("the ballast could not be written; this node tries again", "err", err)
		}
		if ok || !sleep.For(s.life, ballastEvery) {
			return
		}
	}
}

// writeBallast returns whether the ballast file is there. It writes it if there is room. Its
// bytes are random, since zeros take no room on some file systems and in some copies.
func writeBallast(opt Options) (ok bool, err error) {
	path := filepath.Join(opt.Dir, ballastName)
	var st syscall.Stat_t
	if err := syscall.Stat(path, &st); opt.Ballast == 0 || err == nil && st.Size == opt.Ballast && st.Blocks*512 >= st.Size {
		return true, nil
	}
	if have, err := opt.free(opt.Dir); err != nil || have-opt.Ballast < opt.FreeFloor {
		return false, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return false, err
	}
	_, err = io.CopyN(f, rand.Reader, opt.Ballast)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return false, errors.Join(err, os.Remove(path))
	}
	return true, nil
}
