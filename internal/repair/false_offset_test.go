package repair_test

import (
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// Kafka reports too old an offset for a node's barrier record. The barrier must not pass, or a strict read would be
// stale.
func TestABarrierKnowsItsOwnRecord(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		settle(c)
		faults.SwallowProduce(c.Broker, n.Rep.Partitions.Applied(0)+1)
		var other sync.WaitGroup
		defer other.Wait() // The barrier may fail before that record is acknowledged.
		other.Go(func() {
			time.Sleep(100 * time.Millisecond)
			c.AppendBarrier(0)
		})
		if at, err := n.Rep.Appender.Barrier(ctx, 0); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("it passes at %v: %v", at, err)
		}
	})
}
