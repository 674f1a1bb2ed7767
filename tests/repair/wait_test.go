package repair_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/core"
)

// A read with only k good shards waits for the repair that it has caused, but not for slow helpers.
func TestAReadWaitsFiftyMillisecondsAtMost(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		for _, i := range asked(c, 2) {
			lose(c, versionSet(c, "K", 1), i)
		}
		for _, n := range c.Nodes {
			n.Sees.Set(func(kind byte, _ []byte) {
				if kind == 5 { // help
					time.Sleep(time.Second)
				}
			})
		}
		began := time.Now()
		get(t, c.Nodes[0], "K", "v", 1)
		if d := time.Since(began); d < 50*time.Millisecond || d > 55*time.Millisecond {
			t.Errorf("the read took %v", d)
		}
		time.Sleep(5 * time.Second)
		all(t, c, 1)
	})
}
