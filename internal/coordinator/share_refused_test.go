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

// Two of five nodes are known to be off. Writes are refused before anything is sent, and reads should go on.
func TestRefusedWritesKeepNoShare(t *testing.T) {
	for _, writers := range []int{1, 4, 20} {
		t.Run(fmt.Sprint(writers), func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n, p := c.Nodes[0], core.Path("his", "K")
				_, err := n.Put(p, "v")
				c.Must(err)
				text, _ := c.Grant("app", auth.Create|auth.Read|auth.Update, "his")
				time.Sleep(5 * time.Second)
				c.Nodes[3].Stop()
				c.Nodes[4].Stop()
				time.Sleep(10 * time.Second)
				var wg sync.WaitGroup
				var mu sync.Mutex
				got, slowest := map[string]int{}, map[string]time.Duration{}
				note := func(who string, began time.Time, err error) {
					mu.Lock()
					defer mu.Unlock()
					got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++
					slowest[who] = max(slowest[who], time.Since(began))
				}
				end := time.Now().Add(20 * time.Second)
				for i := range writers {
					wg.Go(func() {
						time.Sleep(time.Duration(i) * 47 * time.Millisecond)
						for ; time.Now().Before(end); time.Sleep(time.Second) { // Retry-After
							var ops []dsv.Op
							for j := range 200 {
								ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: core.Path("his", fmt.Sprint("N", j)).Key, Value: dsv.SecretOf(make([]byte, 4000))})
							}
							began := time.Now()
							_, err := n.Coord.Batch(ctx, n.As(text), p.NS, ops, coordinator.Meta{})
							note("write", began, err)
						}
					})
				}
				var asked []coordinator.Question
				for range 40 {
					asked = append(asked, coordinator.Question{Key: p.Key, Value: true})
				}
				for i := range 20 {
					wg.Go(func() {
						time.Sleep(time.Duration(i) * 930 * time.Millisecond)
						began := time.Now()
						_, err := n.Coord.Read(ctx, n.As(text), p.NS, asked, dsv.Strict)
						note("read", began, err)
					})
				}
				wg.Wait()
				t.Log(got, slowest)
				if got["read "] != 20 || slowest["read"] > 500*time.Millisecond || slowest["write"] > 100*time.Millisecond {
					t.Fail()
				}
			})
		})
	}
}
