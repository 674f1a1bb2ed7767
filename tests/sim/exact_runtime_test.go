//go:build exact

package sim

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/disk"
)

func init() {
	exact, here = true, runtime.Here
	disk.Sync = syncFile
	disk.Full = func() bool { m, ok := (*here()).(*machine); return ok && m.full }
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
