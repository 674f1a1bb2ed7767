package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// changeAnswers makes a holder lie in its answers to reads.
func changeAnswers(change func(*wire.FetchResponse)) func(byte, []byte) []byte {
	return func(kind byte, b []byte) []byte {
		const fetch = 3
		m := new(wire.FetchResponse)
		if kind != fetch || wire.Unmarshal(b, m, 0) != nil {
			return b
		}
		change(m)
		return wire.Marshal(m)
	}
}

var hideWrites = changeAnswers(func(m *wire.FetchResponse) { m.Decided, m.Staged = 0, nil })

// The reader is cut from Kafka, and does not know the new stores of the two honest holders. What they say must still warn it.
func TestAnAnswerThatDoesNotCountStillWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}})
		path, reader := core.Path("app", "K"), c.Nodes[3]
		_, err := c.Nodes[0].Put(path, "old")
		c.Must(err)
		time.Sleep(time.Second)
		c.CutLog(3)
		c.Cut(0, 3)
		time.Sleep(20 * time.Second)
		_, err = c.Nodes[0].Put(path, "new")
		c.Must(err)
		time.Sleep(time.Second)
		c.Heal(0, 3)
		time.Sleep(10 * time.Second)
		for _, n := range []*core.Node{c.Nodes[0], c.Nodes[2]} {
			n.Crash()
			n.Start()
			n.Ready()
		}
		c.Nodes[1].AlterResponse.Set(hideWrites)
		for _, d := range []time.Duration{2 * time.Second, 2 * time.Minute} { // by then they refuse its proofs
			time.Sleep(d)
			if f, err := reader.Gateway.Secrets.Get(t.Context(), reader.Session(), path, dsv.ReadOptions{}); err == nil {
				t.Errorf("after %v a strict read gives %q", d, f.Value.Reveal())
			}
		}
	})
}

// Two holders name offsets of a log that the reader does not follow. The word of the third is not enough then.
func TestANewerLogWarnsAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}})
		path, reader := core.Path("app", "K"), c.Nodes[3]
		_, err := c.Nodes[0].Put(path, "old")
		c.Must(err)
		time.Sleep(time.Second)
		for _, n := range c.Nodes[:2] {
			n.AlterResponse.Set(changeAnswers(func(m *wire.FetchResponse) { m.Decided = dsv.LogPlaces + 10 }))
		}
		if _, err := reader.Gateway.Secrets.Get(t.Context(), reader.Session(), path, dsv.ReadOptions{}); !strings.Contains(fmt.Sprint(err), "rebuilt") {
			t.Errorf("a strict read: %v", err)
		}
	})
}

// The reader and the other n-w-1 nodes have missed a write. Of the w that have it, the nearest hides it.
func TestOneLiarAmongFourOrSevenHidesNoWrite(t *testing.T) {
	for _, q := range []dsv.Quorum{{N: 4, K: 2, W: 3}, {N: 7, K: 3, W: 5}, {N: 5, K: 3, W: 4}} {
		t.Run(fmt.Sprint(q.N), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := core.New(t, core.Options{Nodes: q.N, Quorum: q})
				path, reader := core.Path("app", "K"), c.Nodes[q.N-1]
				_, err := c.Nodes[0].Put(path, "old")
				c.Must(err)
				time.Sleep(time.Second)
				for i := q.W; i < q.N; i++ {
					c.Cut(0, i)
					c.DelayLog(i, 400*time.Millisecond)
				}
				for _, n := range c.Nodes[2:q.W] {
					c.Net.DelayBoth(n.Host, reader.Host, 20*time.Millisecond)
				}
				time.Sleep(time.Second)
				c.Nodes[1].AlterResponse.Set(hideWrites)
				_, err = c.Nodes[0].Put(path, "new")
				c.Must(err)
				if f, err := reader.Gateway.Secrets.Get(t.Context(), reader.Session(), path, dsv.ReadOptions{}); string(f.Value.Reveal()) != "new" {
					t.Errorf("a strict read gives %q, %v", f.Value.Reveal(), err)
				}
			})
		})
	}
}

// With k nodes and no log, strict reads go on, also where the others hang.
func TestKHoldersStillConfirmARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 4, Quorum: dsv.Quorum{N: 4, K: 2, W: 3}})
		path, n := core.Path("app", "K"), c.Nodes[0]
		_, err := n.Put(path, "v")
		c.Must(err)
		time.Sleep(time.Second)
		c.CutLog(0)
		for _, far := range c.Nodes[2:] {
			c.Net.DelayBoth(far.Host, n.Host, time.Minute)
		}
		began := time.Now()
		if _, err := n.Gateway.Secrets.Get(t.Context(), n.Session(), path, dsv.ReadOptions{}); err != nil || time.Since(began) > 300*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// An update that changed nothing commits after a delete. The secret must stay deleted.
func TestAKeepIsNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n, path := c.Nodes[0], core.Path("app", "K")
		_, err := n.Put(path, "v")
		c.Must(err)
		keep := c.Begin("app", core.Op{Kind: metapb.OpKind_KEEP, Key: "K", Version: 1, RequestedKind: metapb.OpKind_PUT}).PrepareAt(0, 1, 2, 3)
		_, err = n.Gateway.Secrets.Write(t.Context(), n.Session(), path.NS, dsv.Op{Kind: dsv.OpDelete, Key: path.Key}, gateway.Meta{})
		c.Must(err)
		n.Applied(0, keep.Commit())
		if v, live := c.Newest(0, path); live {
			t.Error(v)
		}
	})
}

// The brokers keep a destroy back and let their clock stand. Neither a restart of all holders, nor an update
// to the value that the secret has, may get a write acknowledged which that destroy would then remove.
func TestAnOverdueWriteOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		path := core.Path("app", "K")
		_, err := c.Nodes[0].Put(path, "old")
		c.Must(err)
		destroy := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true}).PrepareAt(0, 1, 2, 3, 4)
		go func() {
			for sleep.For(t.Context(), 100*time.Millisecond) {
				c.Broker.AdvanceClock(-100 * time.Millisecond)
			}
		}()
		time.Sleep(2 * time.Minute)
		c.Broker.CorrectClock() // Nodes refuse a clock that is behind, and one jump expires nothing.
		for _, n := range c.Nodes {
			n.Stop()
			n.Start()
			n.Ready()
		}
		n := c.Nodes[0]
		for _, value := range []string{"new", "old"} {
			op := dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte(value))}
			if _, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), path.NS, op, gateway.Meta{}); !strings.Contains(fmt.Sprint(err), "earlier write") {
				t.Errorf("the update to %q: %v", value, err)
			}
		}
		// An offset that no log has makes the comparison append a BARRIER first. It must not forget the destroy over that.
		for _, far := range c.Nodes[2:] {
			c.Net.DelayBoth(far.Host, n.Host, 2*time.Millisecond)
		}
		c.Nodes[1].AlterResponse.Set(changeAnswers(func(m *wire.FetchResponse) { m.Decided = 1 << 30 }))
		if _, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("old"))}, gateway.Meta{}); err == nil {
			t.Error("the update passes beside a liar")
		}
		n.Applied(0, destroy.Commit())
		if _, err := n.Gateway.Secrets.Get(t.Context(), n.Session(), path, dsv.ReadOptions{}); err == nil {
			t.Error("the destroy has expired, so this test shows nothing")
		}
	})
}

// A node has missed a write, and only liars answer it in time. A caller sets the old value again, which must not count as done already.
func TestLiarsLoseNoUpdate(t *testing.T) {
	for _, key := range []string{"", "key"} {
		for _, o := range []core.Options{tight, {Nodes: 5}} {
			t.Run(fmt.Sprint(key, o.Nodes), func(t *testing.T) {
				bubble(t, o, func(t *testing.T, c *core.Cluster) {
					n := c.Nodes[2]
					put(t, n, "A", "a")
					put(t, n, "K", "old")
					time.Sleep(time.Second)
					c.DelayLog(2, 200*time.Millisecond) // This gives the longest round trip that the manual allows.
					for _, far := range c.Nodes[:2] {
						c.Net.Delay(far.Host, n.Host, func() time.Duration { return 400 * time.Millisecond })
					}
					for _, liar := range c.Nodes[3:] {
						liar.AlterResponse.Set(hideWrites)
					}
					put(t, c.Nodes[0], "K", "new")
					again := write("K", "old")
					again.Meta.IdempotencyKey = key
					_, err := send(n, dsv.OpPut, n.Session(), again)
					c.Must(err)
					time.Sleep(5 * time.Second)
					if f, err := get(c.Nodes[0], dsv.ReadOptions{}); string(f.Value.Reveal()) != "old" {
						t.Errorf("the secret is %q, %v", f.Value.Reveal(), err)
					}
				})
			})
		}
	}
}

// A lone node whose broker answers can miss a revocation as well.
func TestALoneNodeThatAppliesNothingTellsNoNames(t *testing.T) {
	for _, fault := range []string{"full disk", "no fetch"} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[4]
			disk := n.FillableDisk()
			token, id := c.Grant("t", auth.List|auth.Observe, "app")
			time.Sleep(time.Second)
			for _, other := range c.Nodes[:4] {
				other.Stop()
			}
			if disk.Full.Store(fault == "full disk"); fault == "no fetch" {
				defer faults.FailFetchesAsNonLeader(c.Broker)()
			}
			time.Sleep(2 * time.Second)
			c.RevokeToken(id)
			hearNobody(n, 70)
			_, err1 := n.Gateway.Secrets.List(ctx, n.As(token), path("K").NS, dsv.ListOptions{Limit: 9, Consistency: dsv.Local})
			_, err2 := n.Gateway.Access.ListTokens(ctx, n.As(token), dsv.TokenQuery{})
			for i, err := range []error{err1, err2, n.Rep.Settings.VerifyAdmin(c.Admin.ID, anyKey)} {
				if dsv.CodeOf(err) != dsv.CodeNotReady {
					t.Errorf("%s, request %d: %v", fault, i, err)
				}
			}
		})
	}
}

// Updates that change nothing ask the log. If that has just fallen silent, they are refused within their time.
func TestUnchangedUpdatesEndInTime(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[2]
		put(t, n, "K", "v")
		time.Sleep(time.Second)
		c.CutLog(2)
		for range 8 {
			go func() {
				began := time.Now()
				if _, err := n.Put(path("K"), "v"); dsv.CodeOf(err) != dsv.CodeLogUnavailable || time.Since(began) > 4*time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			}()
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Minute)
	})
}
