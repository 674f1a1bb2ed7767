package gateway_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAnUpdateBesideAPendingWriteTakesOneRecord(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		first := put(t, n, "K", "A")
		c.Begin("app", update("K", "B")).PrepareAt(0, 1, 2, 3, 4)
		out, err := send(n, dsv.OpUpdate, n.Session(), write("K", "A"))
		if err != nil || out.Unchanged || out.Version != 2 {
			t.Fatalf("%+v, %v", out, err)
		}
		if records := out.Position.Offset - first.Position.Offset; records != 1 {
			t.Errorf("the update took %d records", records)
		}
	})
}
