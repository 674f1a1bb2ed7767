package node

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// tuneRuntime fits Go's runtime to what the node does until ctx ends, unless GOGC or GOMAXPROCS are set. While filling
// reports that the node fills an empty disk, half of the processors are left to the other programs of the machine.
func tuneRuntime(ctx context.Context, filling func() bool) {
	procs := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	liveHeap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	percent := 0
	for sleep.Tick(ctx, time.Second) {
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

// gcPercent returns the GOGC for a heap with so many live bytes. Most of them are buffers without pointers, so a
// collection costs about the same at any size. The heap may grow by a fixed amount, or by half if that is more.
func gcPercent(live uint64) int {
	const headroom = 64 << 20
	percent := int(100 * headroom / (1 + live))
	return min(max(percent/25*25, 50), 300) // Steps keep changes rare, since each stops the world.
}
