package repair_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// Kafka tells a node an older offset for its TICK. The barrier must not pass, or a strict read would be old.
func TestABarrierKnowsItsOwnTick(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		settle(c)
		faults.SwallowProduce(c.Broker, n.Rep.Applied(0)+1)
		time.AfterFunc(100*time.Millisecond, func() { c.Tick(0) })
		if at, err := n.Rep.Barrier(ctx, 0); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("it passes at %v: %v", at, err)
		}
	})
}
