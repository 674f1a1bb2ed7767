package repair_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A holder with too little room for its shards bothers nobody, and repairs them when there is room.
func TestHolderWithoutRoom(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n, full := c.Nodes[0], c.Nodes[4]
		disk := full.FillableDisk()
		disk.Low.Store(true)
		const keys = 20
		for i := range keys {
			put(t, n, fmt.Sprint("K", i), "v")
		}
		settle(c)
		before := repairCount(c)
		time.Sleep(20 * time.Minute)
		asked := c.PeerRequests.Load()
		time.Sleep(20 * time.Minute)
		if n := c.PeerRequests.Load() - asked; n > 10 || repairCount(c) != before {
			t.Errorf("%d questions between nodes, %d shards made again", n, repairCount(c)-before)
		}
		disk.Low.Store(false)
		time.Sleep(5 * time.Second)
		all(t, c, keys)
	})
}
