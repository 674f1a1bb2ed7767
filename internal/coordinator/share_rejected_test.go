package coordinator_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/tests/core"
)

// One holder of five is away. One client creates secrets that exist, one at a time.
func TestRejectedWritesWaitForNoFifth(t *testing.T) {
	for _, fault := range []string{"none", "cut", "nolog+token"} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				put(t, n, "K", "v")
				switch fault {
				case "cut":
					for i := range 4 {
						c.Cut(i, 4)
					}
				case "nolog+token":
					c.CutLog(4)
					c.Grant("somebody else", auth.Read, "x")
					time.Sleep(3 * time.Second)
					c.Hear(3)
				}
				got, slowest := map[string]int{}, time.Duration(0)
				for range 20 {
					began := time.Now()
					_, err := n.Coord.Write(ctx, n.Session(), path("K").NS, dsv.Op{Kind: dsv.OpCreate, Key: path("K").Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
					got[string(dsv.CodeOf(err))]++
					slowest = max(slowest, time.Since(began))
				}
				if t.Log(got, slowest); slowest > time.Second {
					t.Error("stalls")
				}
			})
		})
	}
}
