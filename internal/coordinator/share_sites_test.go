package coordinator_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/tests/core"
)

// A token that may only read has one request open at a time. far nodes are 50 ms away from the others.
func readerAtTwoSites(t *testing.T, far, size int, every time.Duration, hangUp bool) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], core.Path("his", "K")
		put(t, n, "K", "v")
		_, err := n.Put(p, string(make([]byte, size)))
		c.Must(err)
		text, _ := c.Grant("least", auth.Read, "his")
		time.Sleep(5 * time.Second)
		for _, a := range c.Nodes[:5-far] {
			for _, b := range c.Nodes[5-far:] {
				c.Net.DelayBoth(a.Host, b.Host, 50*time.Millisecond)
			}
			if a != n {
				c.Net.DelayBoth(a.Host, n.Host, 5*time.Millisecond)
			}
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		got, first := map[string]int{}, map[string]error{}
		var slowest time.Duration
		note := func(who string, began time.Time, err error) {
			mu.Lock()
			defer mu.Unlock()
			got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++
			if who != "his" {
				slowest = max(slowest, time.Since(began))
				if err != nil {
					t.Fail()
					first[who] = err
				}
			}
		}
		end, s := time.Now().Add(10*time.Second), n.As(text)
		wg.Go(func() {
			for next := time.Now(); every > 0 && time.Now().Before(end); time.Sleep(time.Until(next)) {
				next = next.Add(every)
				ctx, cancel := context.WithCancel(ctx)
				if hangUp {
					time.AfterFunc(every/2, cancel)
				}
				_, err := n.Coord.Get(ctx, s, p, dsv.ReadOptions{})
				cancel()
				note("his", time.Now(), err)
			}
		})
		for i := range 20 {
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 450 * time.Millisecond)
				began := time.Now()
				_, err := n.Put(path(fmt.Sprint("W", i)), "v")
				note("put", began, err)
			})
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 450 * time.Millisecond)
				began := time.Now()
				_, err := get(n, dsv.ReadOptions{}, path("K"))
				note("get", began, err)
			})
		}
		wg.Wait()
		t.Log(got, "slowest", slowest, first)
	})
}

// The near holders are enough for his reads, and every write needs one of the far ones.
func TestAReaderLeavesRoomOnFarLinks(t *testing.T) {
	readerAtTwoSites(t, 2, 1<<20, 40*time.Millisecond, false)
}

func TestSmallReadsThatAreGivenUpLeaveRoom(t *testing.T) {
	readerAtTwoSites(t, 4, 12000, 500*time.Microsecond, true)
}

// 24 reads of a token are given up, on a fast network.
func TestReadsThatWereGivenUpHoldNobodyUp(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], core.Path("his", "K")
		_, err := n.Put(p, string(make([]byte, 1<<20)))
		c.Must(err)
		text, _ := c.Grant("fleet", auth.Read, "his")
		time.Sleep(5 * time.Second)
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, time.Millisecond)
		}
		for range 24 {
			ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
			_, _ = n.Coord.Get(ctx, n.As(text), p, dsv.ReadOptions{})
			cancel()
			time.Sleep(10 * time.Millisecond)
		}
		began := time.Now()
		_, err = n.Coord.Get(ctx, n.As(text), p, dsv.ReadOptions{})
		if err != nil || time.Since(began) > 100*time.Millisecond {
			t.Errorf("the next one takes %v: %v", time.Since(began), err)
		}
	})
}
