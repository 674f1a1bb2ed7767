package node

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// tuneRuntime fits Go's runtime to what the node does until ctx ends, unless GOGC or GOMAXPROCS are set. While filling
// reports that the node fills an empty disk, half of the processors are left to the other programs of the machine.
func tuneRuntime(ctx context.Context, filling func() bool) {
	// Unless GOMEMLIMIT is set, the heap's headroom ends at nine tenths of the unit's or container's limit.
	_, _ = memlimit.Set() // It fails where there are no control groups, and so no such limit.
	procs := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	percent := 0
	var idle idleHeap
	for sleep.UntilTick(ctx, time.Second) {
		heap := readHeapUse()
		want := gcPercent(heap.live)
		if want != percent && os.Getenv("GOGC") == "" {
			percent = want
			debug.SetGCPercent(percent)
		}
		if idle.observe(heap) && os.Getenv("GOGC") == "" {
			debug.FreeOSMemory()
		}
		if filling() && os.Getenv("GOMAXPROCS") == "" {
			runtime.GOMAXPROCS((procs + 1) / 2)
		} else {
			runtime.GOMAXPROCS(procs)
		}
	}
}

// gcPercent returns the GOGC for a heap with so many live bytes. Most of them are buffers without pointers, so a
// collection costs about the same at any size. So the heap may grow by a nearly fixed amount, which shrinks as the
// caches fill, or by a quarter if that is more.
func gcPercent(live uint64) int {
	const (
		heapGoal    = 128 << 20
		minHeadroom = 32 << 20
		maxHeadroom = 96 << 20
	)
	headroom := min(max(heapGoal-min(live, heapGoal), minHeadroom), maxHeadroom)
	percent := int(100 * headroom / (1 + live))
	return min(max(percent/5*5, 25), 300) // Steps of 5 keep changes rare, since each stops the world.
}

// heapUse has sizes of the heap, in bytes.
type heapUse struct {
	allocated uint64 // since the start of the process
	live      uint64 // at the last collection
	spare     uint64 // resident beyond that
}

func readHeapUse() heapUse {
	read := func(name string) uint64 {
		sample := []metrics.Sample{{Name: name}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	resident := read("/memory/classes/heap/objects:bytes") + read("/memory/classes/heap/free:bytes")
	live := read("/gc/heap/live:bytes")
	return heapUse{allocated: read("/gc/heap/allocs:bytes"), live: live, spare: resident - min(resident, live)}
}

const (
	idleBytes   = 1 << 20 // allocated in a second, at most
	idleSeconds = 20
	minSpare    = 8 << 20
)

// idleHeap decides when an idle node gives its heap's headroom back to the system. Go's runtime would keep it, and a
// busy node would only have to fault it in again.
type idleHeap struct {
	allocated uint64
	idleFor   int // seconds in a row
}

// observe must be called once a second, and reports whether to give the memory back now.
func (h *idleHeap) observe(now heapUse) bool {
	h.idleFor++
	if now.allocated-h.allocated > idleBytes {
		h.idleFor = 0
	}
	h.allocated = now.allocated
	if h.idleFor < idleSeconds || now.spare < minSpare {
		return false
	}
	h.idleFor = 0
	return true
}
