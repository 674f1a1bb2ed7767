package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// init gives each node the disk of its machine, if this is the build of make sim.
func init() {
	if !exact.Enabled {
		return
	}
	*exact.BeforeFileCall = before
	hook.Attach(func(h *hook.Handlers) {
		h.WrapFsync = func(func(*os.File) error) func(*os.File) error { return syncFile }
		h.StoreCommitted = committed
		h.StoreLocationID = numberHome
		h.DiskFull = diskFull
		h.CloseOnFullDisk = true
		h.Override = smallTables
	})
}

// homes numbers the homes of stores in the order in which they appear.
var homes = map[string]int{}

// numberHome replaces the home of a store, which has a real time and an inode. Those differ from run to run, also
// in length, and the home is stored in a row.
func numberHome(home string) string {
	if homes[home] == 0 {
		homes[home] = len(homes) + 1
	}
	return fmt.Sprint("home ", homes[home])
}

func diskFull() bool {
	m, ok := (*exact.Here()).(*machine)
	return ok && m.full
}

// smallTables shrinks the memtable, which takes long to allocate, and keeps the store's estimate below exact.FlushAt.
func smallTables(l hook.Limit, value int64) int64 {
	switch l {
	case hook.MemTableSize:
		return 2 << 20
	case hook.WALFull:
		return min(value, *exact.FlushAt*3/4)
	}
	return value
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
	if *exact.Here() == m {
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
	if !exact.Enabled {
		t.Skip("make sim runs this")
	}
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
