package sim

import (
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
)

func TestAFileWithoutPartitionsTakesThoseOfTheCluster(t *testing.T) {
	t.Parallel()
	withPartitions(t, 2, func(w *world) {
		const named, unnamed = "partitions: 2", "# no number"
		w.put(0, simPath("K1"), "v")
		w.edit(w.lay.NodeConfig("n1"), named, unnamed)
		w.edit(w.lay.NodeConfig("n2"), named, unnamed)
		restart := func(i int, wipe bool) {
			w.crash(i, wipe)
			w.start(i)
			w.ready(i)
			time.Sleep(5 * time.Second)
			w.mustRead(i, "K1", "v")
		}
		restart(0, false)
		restart(1, true)

		w.deleteFirstLog()
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(15 * time.Second)
		restart(1, true)
		w.put(0, simPath("K2"), "v")
	})
}
