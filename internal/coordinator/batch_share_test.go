package coordinator_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/tests/core"
)

// A token that may read one namespace stays within its share of the API, 512 requests. Each is a batch of 16 gets.
func TestBatchesOfOneCallerLeaveRoom(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		var asked []coordinator.Question
		for i := range 16 {
			p := core.Path("his", fmt.Sprint("K", i))
			_, err := n.Put(p, string(make([]byte, 8<<10)))
			c.Must(err)
			asked = append(asked, coordinator.Question{Key: p.Key, Value: true})
		}
		text, _ := c.Grant("least", auth.Read, "his")
		time.Sleep(5 * time.Second)
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, time.Millisecond)
		}
		var wg sync.WaitGroup
		var his atomic.Int64
		for range 500 {
			wg.Go(func() {
				for range 3 {
					if _, err := n.Coord.Read(ctx, n.As(text), core.Path("his", "K").NS, asked, dsv.Strict); err != nil {
						his.Add(1)
					}
				}
			})
		}
		var mu sync.Mutex
		got := map[string]int{}
		for i := range 10 {
			wg.Go(func() {
				for j := range 6 {
					var err error
					if i%2 == 0 {
						_, err = get(n, dsv.ReadOptions{}, path("K"))
					} else {
						_, err = n.Put(path(fmt.Sprint("W", i*10+j)), "v")
					}
					mu.Lock()
					got[fmt.Sprint([]string{"get ", "put "}[i%2], dsv.CodeOf(err))]++
					mu.Unlock()
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		t.Log(got, his.Load())
	})
}

// A token that may create in one namespace sends 100 values of 1 MiB at once: less than its share of requests and memory.
// Time is virtual, so the processor is not what the others lack.
func TestLargeWritesOfOneCallerLeaveRoom(t *testing.T) {
	t.Run("he waits", func(t *testing.T) { largeWrites(t, false) })
	t.Run("he hangs up", func(t *testing.T) { largeWrites(t, true) })
}

func largeWrites(t *testing.T, hangUp bool) {
	bubble(t, core.Options{StagedBytes: 256 << 20}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		text, _ := c.Grant("least", auth.Create, "his")
		time.Sleep(5 * time.Second)
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, time.Millisecond)
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		got := map[string]int{}
		note := func(who string, err error) {
			mu.Lock()
			defer mu.Unlock()
			got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++
			if err != nil && who != "his" {
				t.Fail()
			}
		}
		for i := range 100 {
			wg.Go(func() {
				p := core.Path("his", "K")
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				if hangUp {
					time.AfterFunc(time.Duration(i+1)*time.Microsecond, cancel)
				}
				_, err := n.Coord.Write(ctx, n.As(text), p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
				note("his", err)
			})
		}
		for i := range 10 {
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 100 * time.Microsecond)
				_, err := get(n, dsv.ReadOptions{}, path("K"))
				note("get", err)
			})
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 100 * time.Microsecond)
				_, err := n.Put(path(fmt.Sprint("W", i)), "v")
				note("put", err)
			})
		}
		wg.Wait()
		t.Log(got)
	})
}

// One token has 100 writes of 1 MiB open, on slow links. Each gets its share shortly before its deadline.
func TestWritesThatTimeOutLeaveRoom(t *testing.T) {
	bubble(t, core.Options{StagedBytes: 256 << 20}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		text, _ := c.Grant("least", auth.Create, "his")
		time.Sleep(5 * time.Second)
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, 50*time.Millisecond) // with 256 KiB in flight: 5 MB/s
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
		end := time.Now().Add(14 * time.Second)
		for i := range 100 {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 40 * time.Millisecond)
				for next := time.Now(); time.Now().Before(end); time.Sleep(time.Until(next)) {
					next = next.Add(4 * time.Second) // 25 a second in all
					p := core.Path("his", "K")
					_, err := n.Coord.Write(ctx, n.As(text), p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf(make([]byte, 1<<20))}, coordinator.Meta{})
					note("his", err)
				}
			})
		}
		for i := range 20 {
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 700 * time.Millisecond)
				_, err := get(n, dsv.ReadOptions{}, path("K"))
				note("get", err)
			})
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 700 * time.Millisecond)
				_, err := n.Put(path(fmt.Sprint("W", i)), "v")
				note("put", err)
			})
		}
		wg.Wait()
		t.Log(got)
	})
}

// A token that may read one value of 1 MiB has 50 reads of it open, on slow links.
func TestLargeReadsOfOneCallerLeaveRoom(t *testing.T) {
	const delay, open = 50 * time.Millisecond, 50
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], core.Path("his", "K")
		put(t, n, "K", "v")
		_, err := n.Put(p, string(make([]byte, 1<<20)))
		c.Must(err)
		text, _ := c.Grant("least", auth.Read, "his")
		time.Sleep(5 * time.Second)
		for _, o := range c.Nodes[1:] {
			c.Net.DelayBoth(n.Host, o.Host, delay)
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		got := map[string]int{}
		var slowest time.Duration
		note := func(who string, since time.Time, err error) {
			mu.Lock()
			defer mu.Unlock()
			got[fmt.Sprint(who, " ", dsv.CodeOf(err))]++
			if who != "his" {
				slowest = max(slowest, time.Since(since))
				if err != nil && !t.Failed() {
					t.Error(who, err)
				}
			}
		}
		for range open {
			wg.Go(func() {
				for range 4 {
					_, err := n.Coord.Get(ctx, n.As(text), p, dsv.ReadOptions{})
					note("his", time.Now(), err)
				}
			})
		}
		for i := range 20 {
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 10 * delay)
				at := time.Now()
				_, err := get(n, dsv.ReadOptions{}, path("K"))
				note("get", at, err)
			})
			wg.Go(func() {
				time.Sleep(time.Duration(i+1) * 10 * delay)
				at := time.Now()
				_, err := n.Put(path(fmt.Sprint("W", i)), "v")
				note("put", at, err)
			})
		}
		wg.Wait()
		t.Log(got, slowest)
	})
}
