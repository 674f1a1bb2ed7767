package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/core"
)

var largeValue = strings.Repeat("v", 64<<10)

// beginWithBLAKE3 begins a create of K as a gateway without SHA instructions would.
func beginWithBLAKE3(c *core.Cluster) *core.ManualTxn {
	h := c.Begin("app", create("K", largeValue))
	h.Alter(0, func(_ int, encoded []byte) { encoded[0] = byte(shard.BLAKE3) })
	return h
}

func TestBLAKE3ShardsAreReadAndRepaired(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		h := beginWithBLAKE3(c).PrepareAt(0, 1, 2, 3)
		h.Commit()
		c.Eventually(time.Minute, func() error {
			if a, err := h.Fetch(4, 0); len(a.Shard) == 0 {
				return fmt.Errorf("n5 has no shard: %v", err)
			}
			return nil
		})
		c.Nodes[0].Stop()
		c.Nodes[1].Stop()
		f, err := get(c.Nodes[4], dsv.ReadOptions{})
		value(t, "with the repaired shard", f, err, largeValue, 1)
	})
}
