package node

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/dsvault/dsv/internal/sleep"
)

// tuneRuntime fits Go's runtime to what the node does until ctx ends, unless GOGC or GOMAXPROCS are set. While filling
// reports that the node fills an empty disk, half of the processors are left to the other programs of the machine.
func tuneRuntime(ctx context.Context, filling func() bool) {
	procs := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	liveHeap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	percent := 0
	for sleep.For(ctx, time.Second) {
		metrics.Read(liveHeap)
		want := gcPercent(liveHeap[0].Value.Uint64())
		if want != percent && os.Getenv("GOGC") == "" {
			percent = want
			debug.SetGCPercent(percent)
		}
		if filling() && os.Getenv("GOMAXPROCS") == "" {
			runtime.GOMAXPROCS((procs + 1) / 2)
		} else {
			runtime.GOMAXPROCS(procs)
		}
	}
}

// gcPercent returns the GOGC for a heap with so many live bytes. A small heap may grow to four times its live data,
// which saves processor time. While Badger merges tables it has hundreds of megabytes of buffers, and the heap may
// grow only by half.
func gcPercent(live uint64) int {
	const largeHeap = 512 << 20
	return 50 * min(1+int(largeHeap/(1+live)), 6)
}
