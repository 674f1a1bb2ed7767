package gateway_test

import (
	"context"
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

const mib = 1 << 20

// greedy is a cluster with a token that takes all it can get, at the first node. Time is virtual, so the
// processor is not what other callers lack.
type greedy struct {
	*core.Cluster
	sync.WaitGroup
	t       *testing.T
	n       *core.Node
	his     dsv.Path // has a value
	session *gateway.Session
	text    dsv.Secret
	id      string
}

// withGreedy runs f, and waits for what that has started. The token's secret has size bytes.
func withGreedy(t *testing.T, size int, f func(*greedy)) {
	bubble(t, core.Options{StagedBytes: 256 * mib}, func(t *testing.T, c *core.Cluster) {
		g := &greedy{Cluster: c, t: t, n: c.Nodes[0], his: core.Path("his", "K")}
		put(t, g.n, "K", "v")
		_, err := g.n.Put(g.his, string(make([]byte, size)))
		c.Must(err)
		g.text, g.id = c.Grant("least", auth.Create|auth.Read|auth.Update, "his")
		time.Sleep(5 * time.Second)
		g.session = g.n.As(g.text)
		f(g)
		g.Wait()
	})
}

// delay slows the links of the first node. With 256 KiB in flight, 50 ms leave 5 MB/s.
func (g *greedy) delay(d time.Duration) {
	for _, o := range g.Nodes[1:] {
		g.Net.DelayBoth(g.n.Host, o.Host, d)
	}
}

// read and write are requests of the token. It hangs up after that time, if it is not 0.
func (g *greedy) read(hangUp time.Duration) {
	_, _ = g.n.Gateway.Secrets.Get(hangingUp(hangUp), g.session, g.his, dsv.ReadOptions{})
}

func (g *greedy) write(hangUp time.Duration) {
	_ = createZeros(hangingUp(hangUp), g.n, g.session, g.his, mib)
}

func hangingUp(after time.Duration) context.Context {
	if after == 0 {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	time.AfterFunc(after, cancel)
	return ctx
}

func createZeros(ctx context.Context, n *core.Node, s *gateway.Session, p dsv.Path, size int) error {
	_, err := n.Gateway.Secrets.Write(ctx, s, p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf(make([]byte, size))}, gateway.Meta{})
	return err
}

// repeat calls f at a pace, one call at a time, for a while from start on.
func (g *greedy) repeat(start, every, while time.Duration, f func()) {
	end := time.Now().Add(while)
	g.Go(func() {
		time.Sleep(start)
		for next := time.Now(); time.Now().Before(end); time.Sleep(time.Until(next)) {
			next = next.Add(every)
			f()
		}
	})
}

// others has other callers read and write at a node, count times. None of them may fail.
func (g *greedy) others(n *core.Node, count int, every time.Duration) {
	for i := range count {
		for _, ask := range []func() error{
			func() error { _, err := get(n, dsv.ReadOptions{}, path("K")); return err },
			func() error { _, err := n.Put(path(fmt.Sprint(n.ID, i)), "v"); return err },
		} {
			g.Go(func() {
				time.Sleep(time.Duration(i+1) * every)
				if err := ask(); err != nil && !g.t.Failed() {
					g.t.Error("another caller:", err)
				}
			})
		}
	}
}

func TestOneCallerLeavesRoom(t *testing.T) {
	long.Only(t)
	const ms, us = time.Millisecond, time.Microsecond
	manyAtOnce := func(delay time.Duration, each func(*greedy, time.Duration)) func(*greedy) {
		return func(g *greedy) {
			g.delay(delay)
			for i := range 100 {
				g.Go(func() { each(g, time.Duration(i)) })
			}
			g.others(g.n, 10, max(100*us, delay*3/5))
		}
	}
	hangsUpOnASlowLog := func(quiet bool, ask func(*greedy, time.Duration)) func(*greedy) {
		return func(g *greedy) {
			g.delay(50 * ms)
			g.DelayLog(0, 20*ms)
			if time.Sleep(time.Minute); !quiet {
				put(g.t, g.n, "K", "w")
			}
			manyAtOnce(50*ms, func(g *greedy, i time.Duration) { time.Sleep(i * 200 * us); ask(g, ms) })(g)
		}
	}
	oneReader := func(delay, every, hangUp time.Duration) func(*greedy) {
		return func(g *greedy) {
			g.delay(delay)
			g.repeat(0, every, 10*time.Second, func() { g.read(hangUp) })
			g.others(g.n, 20, 450*ms)
			g.others(g.Nodes[1], 20, 450*ms)
		}
	}
	for name, f := range map[string]func(*greedy){
		"large writes":                    manyAtOnce(ms, func(g *greedy, _ time.Duration) { g.write(0) }),
		"large writes, given up":          manyAtOnce(ms, func(g *greedy, i time.Duration) { g.write((i + 1) * us) }),
		"writes given up, slow log":       hangsUpOnASlowLog(false, (*greedy).write),
		"writes given up, quiet slow log": hangsUpOnASlowLog(true, (*greedy).write),
		"reads given up, slow log":        hangsUpOnASlowLog(false, (*greedy).read),
		"one reader":                      oneReader(50*ms, 25*ms, 0),
		"one reader who hangs up":         oneReader(50*ms, 25*ms, 5*ms),
		"the same on faster links":        oneReader(10*ms, 5*ms, 5*ms),
		"writes that get their share shortly before their deadline": func(g *greedy) {
			g.delay(50 * ms)
			for i := range 100 {
				g.repeat(time.Duration(i)*40*ms, 4*time.Second, 14*time.Second, func() { g.write(0) })
			}
			g.others(g.n, 20, 700*ms)
		},
		"50 large reads": func(g *greedy) {
			g.delay(50 * ms)
			for range 50 {
				g.Go(func() {
					for range 4 {
						g.read(0)
					}
				})
			}
			g.others(g.n, 20, 500*ms)
		},
		"500 batches of 16 gets": func(g *greedy) {
			var asked []gateway.ReadQuery
			for i := range 16 {
				p := core.Path("his", fmt.Sprint("K", i))
				g.Must(createZeros(ctx, g.n, g.session, p, 8<<10))
				asked = append(asked, gateway.ReadQuery{Key: p.Key, Value: true})
			}
			g.delay(ms)
			for range 500 {
				g.Go(func() {
					for range 3 {
						_, _ = g.n.Gateway.Secrets.Read(ctx, g.session, g.his.NS, asked, dsv.Strict)
					}
				})
			}
			g.others(g.n, 30, ms)
		},
	} {
		t.Run(name, func(t *testing.T) { withGreedy(t, mib, f) })
	}
}

// The token hangs up at all five nodes. Reads of others go on, and so does its revocation.
func TestAReaderAtAllNodesLeavesRoom(t *testing.T) {
	long.Only(t)
	withGreedy(t, mib, func(g *greedy) {
		for i, n := range g.Nodes {
			for _, o := range g.Nodes[:i] {
				g.Net.DelayBoth(n.Host, o.Host, 50*time.Millisecond)
			}
		}
		for _, n := range g.Nodes {
			s := n.As(g.text)
			g.repeat(0, 25*time.Millisecond, 8*time.Second, func() { _, _ = n.Gateway.Secrets.Get(hangingUp(5*time.Millisecond), s, g.his, dsv.ReadOptions{}) })
			g.repeat(2*time.Second, time.Second, 8*time.Second, func() {
				if _, err := get(n, dsv.ReadOptions{}, path("K")); err != nil {
					g.t.Error(err)
				}
			})
		}
		time.Sleep(8 * time.Second)
		g.RevokeToken(g.id)
		g.Wait()
		time.Sleep(10 * time.Second)
		put(g.t, g.n, "K", "after")
	})
}

// One request is open at a time. Some nodes are 50 ms away from the others.
func readerAtTwoSites(t *testing.T, far, size int, every, hangUp time.Duration) {
	withGreedy(t, size, func(g *greedy) {
		for _, a := range g.Nodes[:5-far] {
			for _, b := range g.Nodes[5-far:] {
				g.Net.DelayBoth(a.Host, b.Host, 50*time.Millisecond)
			}
			if a != g.n {
				g.Net.DelayBoth(a.Host, g.n.Host, 5*time.Millisecond)
			}
		}
		g.repeat(0, every, 10*time.Second, func() { g.read(hangUp) })
		g.others(g.n, 20, 450*time.Millisecond)
	})
}

// The near holders are enough for his reads, and every write needs one of the far ones.
func TestAReaderLeavesRoomOnFarLinks(t *testing.T) {
	long.Only(t)
	readerAtTwoSites(t, 2, mib, 40*time.Millisecond, 0)
}

func TestSmallReadsThatAreGivenUpLeaveRoom(t *testing.T) {
	long.Only(t)
	readerAtTwoSites(t, 4, 12000, 500*time.Microsecond, 250*time.Microsecond)
}
