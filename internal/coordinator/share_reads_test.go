package coordinator_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/tests/core"
)

// A token that may read one value of 1 MiB has one request open at a time, or two. It hangs up after 5 ms.
func TestAReaderWhoHangsUpLeavesRoom(t *testing.T) {
	for _, x := range []struct {
		delay, every time.Duration
		hangUp       bool
	}{{50 * time.Millisecond, 25 * time.Millisecond, false}, {50 * time.Millisecond, 25 * time.Millisecond, true}, {10 * time.Millisecond, 5 * time.Millisecond, true}} {
		t.Run(fmt.Sprint(x.delay, x.every, x.hangUp), func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n, p := c.Nodes[0], core.Path("his", "K")
				put(t, n, "K", "v")
				_, err := n.Put(p, string(make([]byte, 1<<20)))
				c.Must(err)
				text, _ := c.Grant("least", auth.Read, "his")
				time.Sleep(5 * time.Second)
				for _, o := range c.Nodes[1:] {
					c.Net.DelayBoth(n.Host, o.Host, x.delay)
				}
				var wg sync.WaitGroup
				var mu sync.Mutex
				got := map[string]int{}
				note := func(who string, err error) {
					mu.Lock()
					defer mu.Unlock()
					if got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++; err != nil && who != "his" {
						if t.Fail(); strings.Contains(err.Error(), "ping") {
							got["of these by a missed ping"]++
						}
					}
				}
				end := time.Now().Add(10 * time.Second)
				wg.Go(func() {
					for next := time.Now(); time.Now().Before(end); time.Sleep(time.Until(next)) {
						next = next.Add(x.every)
						ctx, cancel := context.WithCancel(ctx)
						if x.hangUp {
							time.AfterFunc(5*time.Millisecond, cancel)
						}
						_, err := n.Coord.Get(ctx, n.As(text), p, dsv.ReadOptions{})
						cancel()
						note("his", err)
					}
				})
				for i := range 20 {
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 450 * time.Millisecond)
						_, err := get(n, dsv.ReadOptions{}, path("K"))
						note("get", err)
					})
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 450 * time.Millisecond)
						_, err := n.Put(path(fmt.Sprint("W", i)), "v")
						note("put", err)
					})
					wg.Go(func() {
						time.Sleep(time.Duration(i+1) * 450 * time.Millisecond)
						_, err := c.Nodes[1].Put(path(fmt.Sprint("X", i)), "v")
						note("put at n2", err)
					})
				}
				wg.Wait()
				t.Log(got)
			})
		})
	}
}

// The same at all five nodes. Then the token is revoked.
func TestAReaderAtAllNodesLeavesRoom(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		p := core.Path("his", "K")
		put(t, c.Nodes[0], "K", "v")
		_, err := c.Nodes[0].Put(p, string(make([]byte, 1<<20)))
		c.Must(err)
		text, id := c.Grant("least", auth.Read, "his")
		time.Sleep(5 * time.Second)
		for i, n := range c.Nodes {
			for _, o := range c.Nodes[:i] {
				c.Net.DelayBoth(n.Host, o.Host, 50*time.Millisecond)
			}
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		got, end := map[string]int{}, time.Now().Add(8*time.Second)
		for _, n := range c.Nodes {
			s := n.As(text)
			wg.Go(func() {
				for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
					ctx, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
					_, _ = n.Coord.Get(ctx, s, p, dsv.ReadOptions{})
					cancel()
				}
			})
			for i := range 6 {
				wg.Go(func() {
					time.Sleep(time.Duration(i+2) * time.Second)
					_, err := get(n, dsv.ReadOptions{}, path("K"))
					_, err2 := n.Put(path(fmt.Sprint("W", i)), "v")
					mu.Lock()
					defer mu.Unlock()
					got[fmt.Sprint("get ", dsv.CodeOf(err))]++
					got[fmt.Sprint("put ", dsv.CodeOf(err2))]++
					if err != nil {
						t.Fail()
					}
				})
			}
		}
		time.Sleep(8 * time.Second)
		c.RevokeToken(id)
		wg.Wait()
		time.Sleep(10 * time.Second)
		put(t, c.Nodes[0], "K", "after")
		t.Log(got)
	})
}
