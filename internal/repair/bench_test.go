package repair_test

import (
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// BenchmarkLostDirectory measures how many missing shards a node repairs per second after it starts with an empty
// directory. All five nodes are in this process.
func BenchmarkLostDirectory(b *testing.B) {
	const batches = 80
	c := core.New(b, core.Options{Repair: true, Disk: true, Partitions: 12})
	for i := range batches {
		ns, err := dsv.ParseNamespace(fmt.Sprint("team/", i))
		c.Must(err)
		var ops []dsv.Op
		for k := range dsv.MaxBatchOps {
			ops = append(ops, dsv.Op{Kind: dsv.OpCreate, Key: path(fmt.Sprint("K", k)).Key, Value: dsv.SecretOf([]byte(rand.Text()))})
		}
		_, err = c.Nodes[0].Gateway.Secrets.Batch(ctx, c.Nodes[0].Session(), ns, ops, gateway.Meta{})
		c.Must(err)
	}
	for b.Loop() {
		c.Nodes[3].Wipe()
		c.Nodes[3].Start()
		var began time.Time
		for repaired := int64(0); repaired < batches*dsv.MaxBatchOps; repaired = c.Nodes[3].Repair.Done.Load() {
			if repaired > 0 && began.IsZero() {
				began = time.Now()
			}
			time.Sleep(10 * time.Millisecond)
		}
		b.ReportMetric(batches*dsv.MaxBatchOps/time.Since(began).Seconds(), "shards/s")
	}
}

// BenchmarkObserveHealthy measures what read repair adds to a read of a healthy cluster.
func BenchmarkObserveHealthy(b *testing.B) {
	c := core.New(b, core.Options{})
	putAll(c, []string{"K"}, "v")
	settle(c)
	c.ExchangeInfo(1)
	v, _ := c.Newest(0, path("K"))
	states := map[int]state.ShardState{0: state.ShardGood, 1: state.ShardGood, 2: state.ShardGood}
	b.ReportAllocs()
	for b.Loop() {
		c.Nodes[0].Repair.Observe(ctx, repair.ReadResult{Version: &v, States: states})
	}
}
