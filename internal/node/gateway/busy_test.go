package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A busy node asks no spare holder. If one of those that it asks hangs, that delays one read and not the later ones.
func TestABusyNodePassesAHungHolder(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		c.WaitShards(path("K").NS, 1)
		delayedReads := func() (delayed int) {
			for range 25 {
				l := reading(c.Nodes[0], dsv.ReadOptions{})
				l.want(t, "v", 1)
				if l.took >= 8*time.Millisecond {
					delayed++
				}
			}
			return delayed
		}
		for holder := 1; holder < len(c.Nodes); holder++ {
			time.Sleep(time.Second)
			delayedReads()
			c.Cut(0, holder)
			delayed := delayedReads()
			c.Heal(0, holder)
			if delayed > 1 {
				t.Errorf("%s delays %d reads", c.Nodes[holder].ID, delayed)
			}
		}
	})
}
