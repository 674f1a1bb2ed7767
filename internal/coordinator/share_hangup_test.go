package coordinator_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/tests/core"
)

// A caller hangs up, and his write ends with another code than write_quorum.
func TestWhoHangsUpKeepsToHisShare(t *testing.T) {
	for _, how := range []string{"control", "quiet log", "reads"} {
		t.Run(how, func(t *testing.T) {
			bubble(t, core.Options{StagedBytes: 256 << 20}, func(t *testing.T, c *core.Cluster) {
				n, p := c.Nodes[0], core.Path("his", "K")
				put(t, n, "K", "v")
				_, err := n.Put(p, string(make([]byte, 1<<20)))
				c.Must(err)
				text, _ := c.Grant("least", auth.Create|auth.Read, "his")
				time.Sleep(5 * time.Second)
				for _, o := range c.Nodes[1:] {
					c.Net.DelayBoth(n.Host, o.Host, 50*time.Millisecond)
				}
				c.DelayLog(0, 20*time.Millisecond)
				time.Sleep(time.Minute)
				if how != "quiet log" {
					put(t, n, "K", "w")
				}
				var wg sync.WaitGroup
				var mu sync.Mutex
				got := map[string]int{}
				note := func(who string, err error) {
					mu.Lock()
					defer mu.Unlock()
					if got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++; err != nil && who != "his" && !t.Failed() {
						t.Error(who, err)
					}
				}
				for i := range 100 {
					wg.Go(func() {
						ctx, cancel := context.WithCancel(ctx)
						defer cancel()
						time.Sleep(time.Duration(i) * 200 * time.Microsecond)
						time.AfterFunc(time.Millisecond, cancel)
						var err error
						if how == "reads" {
							_, err = n.Coord.Get(ctx, n.As(text), p, dsv.ReadOptions{})
						} else {
							_, err = n.Coord.Write(ctx, n.As(text), p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
						}
						note("his", err)
					})
				}
				for i := range 10 {
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 30 * time.Millisecond)
						_, err := get(n, dsv.ReadOptions{}, path("K"))
						note("get", err)
					})
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 30 * time.Millisecond)
						_, err := n.Put(path(fmt.Sprint("W", i)), "v")
						note("put", err)
					})
				}
				wg.Wait()
				t.Log(got)
			})
		})
	}
}
