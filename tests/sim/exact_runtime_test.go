//go:build exact

package sim

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/store"
)

func init() {
	exact, here = true, runtime.Here
	disk.Sync, os.Before, flushAt = syncFile, before, &disk.FlushAt
	store.OnCommit, watchRecords, watchSecrecy = committed, (*run).watchRecords, (*run).watchSecrecy
	disk.Full = func() bool { m, ok := (*here()).(*machine); return ok && m.full }
}

// broken fails the run from any goroutine. Only the first cause is told.
func (r *run) broken(format string, a ...any) {
	if r.t.Helper(); !r.t.Failed() {
		r.t.Errorf(format, a...)
	}
}

// opened has the file that was last synced under each descriptor.
var opened = map[uintptr]openFile{}

type openFile struct {
	*os.File
	path string
}

// syncFile stands for fdatasync(2) of a store's file. What was written before the call is durable when it returns nil.
// Only the machine's own goroutines wait: the one that ends all faults must not.
func syncFile(f *os.File) error {
	if opened[f.Fd()].File != f {
		opened[f.Fd()] = openFile{f, resolve(int(f.Fd()), nil)}
	}
	path := opened[f.Fd()].path
	m, name := mounted[filepath.Dir(filepath.Dir(path))], filepath.Base(f.Name())
	end := written(f, m.synced[name])
	if *here() == m {
		m.takeTime()
	}
	if m.fails {
		return os.NewSyscallError("fdatasync", syscall.EIO)
	}
	if !m.off {
		m.synced[name] = end
		m.durable(path)
	}
	return nil
}

// A step of one machine's wall clock is seen by its goroutines and timers, by nobody else, and by no duration.
func TestClocksOfMachines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		m, from, seen := &machine{}, time.Now(), make(chan time.Time)
		look := func() { seen <- time.Now() }
		leave := m.enter()
		time.AfterFunc(time.Second, look)
		go func() { time.Sleep(time.Second); look() }()
		leave()
		m.skew = -time.Hour
		for range 2 {
			at := <-seen
			if wall := at.Unix() - time.Now().Unix(); wall != -3600 || at.Sub(from) != time.Second {
				t.Errorf("its clock is %d s ahead, and says that %v have passed", wall, at.Sub(from))
			}
		}
	})
}
