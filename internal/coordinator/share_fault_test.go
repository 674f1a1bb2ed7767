package coordinator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/tests/core"
)

// One honest node of five has a fault. One client writes, one request at a time.
func TestOneFaultyHolderSlowsNoWriter(t *testing.T) {
	for _, fault := range []string{"none", "cut", "nolog", "nolog+token"} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				put(t, n, "K", "v")
				switch fault {
				case "cut":
					for i := range 4 {
						c.Cut(i, 4)
					}
				case "nolog", "nolog+token":
					c.CutLog(4)
					if fault != "nolog" {
						c.Grant("somebody else", auth.Read, "x")
					}
					time.Sleep(3 * time.Second)
					c.Hear(3)
				}
				got, slowest, start := map[string]int{}, time.Duration(0), time.Now()
				for i := range 36 {
					began := time.Now()
					_, err := n.Coord.Write(ctx, n.Session(), path("K").NS, dsv.Op{Kind: dsv.OpCreate, Key: path(fmt.Sprint("K", i)).Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
					got[string(dsv.CodeOf(err))]++
					if slowest = max(slowest, time.Since(began)); err != nil {
						t.Error(i, err)
					}
				}
				t.Log(got, "slowest", slowest, "all", time.Since(start))
			})
		})
	}
}

// n5 loses its cable. Callers of one token write 32 KiB values, one request at a time each, 20 ms apart.
func TestACutHolderSlowsNoWriters(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		for i := range 4 {
			c.Cut(i, 4)
		}
		type res struct {
			code string
			took time.Duration
		}
		out, end := make(chan []res), time.Now().Add(2*time.Second)
		for w := range 8 {
			go func() {
				var l []res
				for i := 0; time.Now().Before(end); i++ {
					began := time.Now()
					_, err := n.Coord.Write(ctx, n.Session(), path("K").NS, dsv.Op{Kind: dsv.OpCreate, Key: path(fmt.Sprint("K", w, "_", i)).Key, Value: dsv.SecretOf(make([]byte, 32<<10))}, coordinator.Meta{})
					l = append(l, res{string(dsv.CodeOf(err)), time.Since(began)})
					time.Sleep(20 * time.Millisecond)
				}
				out <- l
			}()
		}
		got, slowest := map[string]int{}, time.Duration(0)
		for range 8 {
			for _, r := range <-out {
				got[r.code]++
				slowest = max(slowest, r.took)
			}
		}
		if t.Log(got, slowest); slowest > time.Second {
			t.Error("writes stall although four holders answer")
		}
	})
}
