package gateway_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// These tests hold that a caller's share does not stop the caller himself.

// within fails unless f ends in time, with this code.
func within(t *testing.T, most time.Duration, code dsv.Code, f func() error) {
	t.Helper()
	began := time.Now()
	if err := f(); (dsv.CodeOf(err) != code || time.Since(began) > most) && !t.Failed() {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}

func cutTheFifth(c *core.Cluster) {
	for i := range 4 {
		c.Cut(i, 4)
	}
}

// One honest node of five has a fault. One client writes, one request at a time; the log refuses some of them.
func TestOneFaultyHolderSlowsNoWriter(t *testing.T) {
	long.Only(t)
	for _, fault := range []string{"cut", "no log", "no log, and a new token"} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				put(t, n, "K", "v")
				if fault == "cut" {
					cutTheFifth(c)
				} else {
					if c.CutLog(4); fault != "no log" {
						c.Grant("somebody else", auth.Read, "x")
					}
					time.Sleep(3 * time.Second)
					c.ExchangeInfo(3)
				}
				for range 20 {
					within(t, time.Second, dsv.CodeExists, func() error { return createZeros(ctx, n, n.Session(), path("K"), mib) })
				}
				for i := range 36 {
					within(t, time.Second, "", func() error { return createZeros(ctx, n, n.Session(), path(fmt.Sprint("K", i)), mib) })
				}
			})
		})
	}
}

func TestACutHolderSlowsNoWriters(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		cutTheFifth(c)
		var wg sync.WaitGroup
		for w := range 8 {
			wg.Go(func() {
				for i := range 100 {
					within(t, time.Second, "", func() error { return createZeros(ctx, n, n.Session(), path(fmt.Sprint("K", w, "_", i)), 32<<10) })
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		wg.Wait()
	})
}

// Two of five nodes are known to be off. Writes are refused before anything is sent, and reads go on.
func TestRefusedWritesKeepNoShare(t *testing.T) {
	withGreedy(t, 1, func(g *greedy) {
		g.Nodes[3].Stop()
		g.Nodes[4].Stop()
		time.Sleep(10 * time.Second)
		for i := range 20 {
			g.repeat(time.Duration(i)*47*time.Millisecond, time.Second, 20*time.Second, func() {
				var ops []dsv.Op
				for j := range 200 {
					ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: core.Path("his", fmt.Sprint("N", j)).Key, Value: dsv.SecretOf(make([]byte, 4000))})
				}
				within(g.t, 100*time.Millisecond, dsv.CodeWriteQuorum, func() error {
					_, err := g.n.Gateway.Secrets.Batch(ctx, g.session, g.his.NS, ops, gateway.Meta{})
					return err
				})
			})
		}
		var asked []gateway.ReadQuery
		for range 40 {
			asked = append(asked, gateway.ReadQuery{Key: g.his.Key, Value: true})
		}
		g.repeat(0, 930*time.Millisecond, 20*time.Second, func() {
			within(g.t, 500*time.Millisecond, "", func() error {
				_, err := g.n.Gateway.Secrets.Read(ctx, g.session, g.his.NS, asked, dsv.Strict)
				return err
			})
		})
	})
}

func TestReadsThatWereGivenUpHoldNobodyUp(t *testing.T) {
	withGreedy(t, mib, func(g *greedy) {
		g.delay(time.Millisecond)
		for range 24 {
			g.read(time.Millisecond)
			time.Sleep(10 * time.Millisecond)
		}
		within(g.t, 100*time.Millisecond, "", func() error { _, err := g.n.Gateway.Secrets.Get(ctx, g.session, g.his, dsv.ReadOptions{}); return err })
	})
}
