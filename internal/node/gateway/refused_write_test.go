package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestARefusedWriteBlocksNoRead(t *testing.T) {
	for _, sinceFailure := range []time.Duration{0, 600 * time.Millisecond, 2 * time.Second} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			put(t, c.Nodes[0], "K", "v")
			c.WaitSettled(time.Minute)
			time.Sleep(time.Second)
			for i := range c.Nodes {
				c.CutLog(i)
			}
			time.Sleep(sinceFailure)
			if _, err := c.Nodes[0].Put(path("K"), "w"); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
				t.Fatalf("%v after the failure: %v", sinceFailure, err)
			}
			if _, err := get(c.Nodes[1], dsv.ReadOptions{}); err != nil {
				t.Errorf("a read after a write that began %v after the failure: %v", sinceFailure, err)
			}
		})
	}
}
