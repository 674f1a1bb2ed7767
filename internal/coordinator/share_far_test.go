package coordinator_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/tests/core"
)

// n5 is 100 ms from the others. One token writes 1 MiB at n1 and n2, one request at a time at each. Others write at n5.
func TestAWriterLeavesRoomOnFarLinks(t *testing.T) {
	for _, attack := range []bool{false, true} {
		t.Run(fmt.Sprint("attack=", attack), func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				far := c.Nodes[4]
				text, _ := c.Grant("writer", coordinator.VerbsOf(dsv.OpPut)&^auth.Read, "his")
				time.Sleep(5 * time.Second)
				for _, a := range c.Nodes[:4] {
					c.Net.DelayBoth(a.Host, far.Host, 100*time.Millisecond)
				}
				var wg sync.WaitGroup
				var mu sync.Mutex
				got := map[string]int{}
				var slowest time.Duration
				end := time.Now().Add(8 * time.Second)
				for i, n := range c.Nodes[:2] {
					wg.Go(func() {
						p := core.Path("his", fmt.Sprint("K", i))
						for j := 0; attack && time.Now().Before(end); j++ {
							_, err := n.Coord.Write(ctx, n.As(text), p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
							mu.Lock()
							got["his "+string(dsv.CodeOf(err))]++
							mu.Unlock()
							if j > 50 {
								time.Sleep(100 * time.Millisecond)
							}
						}
					})
				}
				for i := range 10 {
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 400 * time.Millisecond)
						began := time.Now()
						_, err := far.Put(path(fmt.Sprint("W", i)), "v")
						mu.Lock()
						defer mu.Unlock()
						got["put "+string(dsv.CodeOf(err))]++
						if slowest = max(slowest, time.Since(began)); err != nil {
							t.Error(err)
						}
					})
				}
				wg.Wait()
				t.Log(got, "slowest", slowest)
			})
		})
	}
}
