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

// paceRuntime fits Go's runtime to what the node does, unless GOGC or GOMAXPROCS say otherwise.
//
// A small heap may grow to four times its live data before it is collected, which saves processor time. While Badger
// merges tables it has hundreds of megabytes of buffers, and the heap may only grow by half. And while the node fills
// an empty disk, it leaves half of the processors to the other programs of its machine.
func (n *Node) paceRuntime(ctx context.Context) {
	live, procs := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	for percent := 0; sleep.For(ctx, time.Second); {
		metrics.Read(live)
		if now := 50 * min(1+int(512<<20/(1+live[0].Value.Uint64())), 6); now != percent && os.Getenv("GOGC") == "" {
			percent = now
			debug.SetGCPercent(now)
		}
		if rep := n.Replica(); rep != nil && rep.Filling() && os.Getenv("GOMAXPROCS") == "" {
			runtime.GOMAXPROCS((procs + 1) / 2)
		} else {
			runtime.GOMAXPROCS(procs)
		}
	}
}
