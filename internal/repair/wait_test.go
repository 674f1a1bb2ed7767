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
		delayHelp(c)
		began := time.Now()
		get(t, c.Nodes[0], "K", "v", 1)
		if d := time.Since(began); d < 50*time.Millisecond || d > 55*time.Millisecond {
			t.Errorf("the read took %v", d)
		}
		time.Sleep(5 * time.Second)
		all(t, c, 1)
	})
}

func TestABatchWaitsOnce(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		keys := []string{"A", "B", "C", "D", "E", "F"}
		putAll(c, keys, "v")
		settle(c)
		for _, key := range keys {
			lose(c, versionSet(c, key, 1), asked(c, 2)...)
		}
		delayHelp(c)
		began := time.Now()
		c.Must(readBatch(c.Nodes[0], keys, 0))
		if d := time.Since(began); d < 50*time.Millisecond || d > 60*time.Millisecond {
			t.Errorf("the batch took %v", d)
		}
		all(t, c, len(keys))
	})
}

// delayHelp makes each repair take a second.
func delayHelp(c *core.Cluster) {
	for _, n := range c.Nodes {
		n.OnRequest.Set(func(kind byte, _ []byte) {
			if kind == kindHelp {
				time.Sleep(time.Second)
			}
		})
	}
}
