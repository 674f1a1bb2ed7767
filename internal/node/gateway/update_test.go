package gateway_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func limitVersions(c *core.Cluster, versions int64) {
	n := c.Nodes[0]
	_, err := n.Gateway.Secrets.SetLimits(ctx, n.Session(), path("K").NS, dsv.LimitsChange{MaxVersions: &versions}, gateway.Meta{})
	c.Must(err)
	time.Sleep(time.Second)
}

// putAtOnce sends the requests to the nodes in turn, all at one moment.
func putAtOnce(t *testing.T, c *core.Cluster, requests []request) []dsv.Written {
	t.Helper()
	out := make([]dsv.Written, len(requests))
	var wg sync.WaitGroup
	for i, q := range requests {
		n := c.Nodes[i%len(c.Nodes)]
		wg.Go(func() {
			var err error
			if out[i], err = send(n, dsv.OpPut, n.Session(), q); err != nil {
				t.Errorf("request %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	return out
}

func withKey(q request, key string) request {
	q.Meta.IdempotencyKey = key
	return q
}

func TestIdenticalUpdatesAtOnceMakeOneVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for version := uint64(1); version <= 6; version++ {
			requests := make([]request, 10)
			for i := range requests {
				requests[i] = write("K", fmt.Sprint("value ", version))
				if i%2 == 0 {
					requests[i] = withKey(requests[i], fmt.Sprint(version, "-", i))
				}
			}
			changed := 0
			for _, w := range putAtOnce(t, c, requests) {
				if w.Version != version {
					t.Fatalf("version %d, want %d", w.Version, version)
				}
				if !w.Unchanged {
					changed++
				}
			}
			if changed != 1 {
				t.Errorf("%d requests have made version %d", changed, version)
			}
		}
	})
}

// A gateway of release 0.5 would answer the repetition of an overtaken update with 412.
func TestNoUpdateIsOvertakenBelowTheLevelOfChecks(t *testing.T) {
	bubble(t, core.Options{Level: format.UpdateCheck.Since() - 1}, func(t *testing.T, c *core.Cluster) {
		var requests []request
		for i := range 20 {
			requests = append(requests, withKey(write("K", fmt.Sprint("value ", i/2)), fmt.Sprint(i)))
		}
		putAtOnce(t, c, requests)
		if rounds := len(c.Commits(0)); rounds != len(requests) {
			t.Errorf("%d updates took %d rounds", len(requests), rounds)
		}
		put(t, c.Nodes[0], "K", "last")
		if w := put(t, c.Nodes[1], "K", "last"); !w.Unchanged {
			t.Errorf("%+v", w)
		}
	})
}

// The gateway lags, so at first it finds another value. The undecided put then keeps it from confirming its own.
func TestAnUpdateWithoutACheckDestroysNoVersionNeedlessly(t *testing.T) {
	bubble(t, core.Options{Level: format.UpdateCheck.Since() - 1}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		limitVersions(c, 2)
		c.NoPulls.Store(true)
		c.DelayLog(1, 100*time.Millisecond)
		put(t, c.Nodes[0], "K", "A")
		undecided := c.Begin("app", update("K", "B"))
		undecided.Limits = &metapb.Limits{MaxVersions: 2}
		undecided.PrepareAt(0, 2, 3, 4)
		_, err := c.Nodes[1].Put(path("K"), "A")
		kind(t, "beside an undecided put", err, dsv.KindUnavailable)
		f, err := get(c.Nodes[0], dsv.ReadOptions{})
		value(t, "afterwards", f, err, "A", 2)
	})
}

// All holders that answer lag, so they report the acknowledged put as staged.
func TestAnUpdateWithoutACheckAmongLaggingHolders(t *testing.T) {
	bubble(t, core.Options{Level: format.UpdateCheck.Since() - 1}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		limitVersions(c, 2)
		c.NoPulls.Store(true)
		for i := 1; i < len(c.Nodes); i++ {
			c.DelayLog(i, 100*time.Millisecond)
		}
		put(t, c.Nodes[0], "K", "A")
		c.Net.DelayBoth(c.Nodes[0].Host, c.Nodes[1].Host, 100*time.Millisecond)
		if w := put(t, c.Nodes[1], "K", "A"); !w.Unchanged || w.Version != 2 {
			t.Errorf("%+v", w)
		}
	})
}

// Each request is sent twice at once, and once more after all have ended. Most are overtaken first.
func TestAnOvertakenUpdateTakesEffectOnce(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var requests []request
		for i := range 12 {
			requests = append(requests, withKey(write("K", fmt.Sprint("value ", i/2)), fmt.Sprint(i/2)))
		}
		first := putAtOnce(t, c, requests)
		if last := put(t, c.Nodes[0], "K", "later"); last.Version != 7 {
			t.Errorf("six requests have made %d versions", last.Version-1)
		}
		for i, again := range putAtOnce(t, c, requests) {
			if again.Operation != first[i].Operation || again.Operation != first[i^1].Operation {
				t.Errorf("request %d has the answers %+v, %+v and %+v", i/2, first[i], first[i^1], again)
			}
			n := c.Nodes[0]
			_, err := send(n, dsv.OpPut, n.Session(), withKey(write("OTHER", "v"), requests[i].Meta.IdempotencyKey))
			kind(t, "its key for another secret", err, dsv.KindUnprocessable)
		}
	})
}

func TestUpdatesUnderMaxVersionsNeverGiveUp(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		limitVersions(c, 100)
		var requests []request
		for i := range 36 {
			requests = append(requests, write("K", fmt.Sprint("value ", i/3)))
		}
		values := map[uint64]string{}
		for i, w := range putAtOnce(t, c, requests) {
			values[w.Version] = string(requests[i].Value.Reveal())
		}
		for version, v := range values {
			if v == values[version+1] {
				t.Errorf("versions %d and %d are both %q", version, version+1, v)
			}
		}
	})
}

func TestUpdatesUnderMaxVersionsTakeTurnsAtOneGateway(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		limitVersions(c, 100)
		const writers, updates = 6, 5
		writeInLoops(t, writers, updates, func(int) *core.Node { return c.Nodes[0] })
		// Only the writes that begin before the gateway knows of the contention may lose a round.
		if lost := len(c.Commits(0)) - 1 - writers*updates; lost > 2*writers {
			t.Errorf("%d updates lost %d rounds", writers*updates, lost)
		}
	})
}

// writeInLoops has each writer put values of its own at the node that is chosen for it, and returns how long that took.
func writeInLoops(t *testing.T, writers, updates int, nodeOf func(writer int) *core.Node) time.Duration {
	began := time.Now()
	var wg sync.WaitGroup
	for writer := range writers {
		wg.Go(func() {
			for i := range updates {
				if _, err := nodeOf(writer).Put(path("K"), fmt.Sprint("value ", writer, " ", i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	return time.Since(began)
}

// With these delays, the request would end long before each writer has had a round of its own. The last node is slower
// than the others, so it wins only while they rest.
func TestManyWritersUnderMaxVersionsAllSucceed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "first")
		limitVersions(c, 3)
		for i, n := range c.Nodes {
			for _, other := range c.Nodes[:i] {
				c.Net.DelayBoth(n.Host, other.Host, time.Duration(10+10*(i/4))*time.Millisecond)
			}
		}
		const writers, updates = 60, 3
		t.Log(writeInLoops(t, writers, updates, func(writer int) *core.Node { return c.Nodes[writer%len(c.Nodes)] }))
		if w := put(t, c.Nodes[0], "K", "last"); w.Version != writers*updates+2 {
			t.Errorf("%d updates have led to version %d", writers*updates+2, w.Version)
		}
	})
}

// All gateways have the same few values in their chains, so a link often meets a version that has the number it expects
// and its own value, but comes from another gateway.
func TestChainsRepeatNoValue(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "first")
		limitVersions(c, 100)
		for round := range 6 {
			var requests []request
			for i := range 15 {
				requests = append(requests, withKey(write("K", fmt.Sprint("value ", i%(2+round%2))), fmt.Sprint(round, "-", i)))
			}
			putAtOnce(t, c, requests)
		}
		var before dsv.Found
		for version := range put(t, c.Nodes[0], "K", "last").Version {
			f, err := get(c.Nodes[0], dsv.ReadOptions{Version: version + 1})
			c.Must(err)
			if f.Value.Equal(before.Value) {
				t.Errorf("version %d repeats %q", f.Version, f.Value.Reveal())
			}
			before = f
		}
	})
}

func TestAContendedSecretTakesFewRounds(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var requests []request
		for i := range 40 {
			requests = append(requests, write("K", fmt.Sprint("value ", i)))
		}
		putAtOnce(t, c, requests)
		if rounds := len(c.Commits(0)); rounds > 5*len(requests) {
			t.Errorf("%d updates took %d rounds", len(requests), rounds)
		}
	})
}

// The node has not applied the secret's only version, and holders name another write. So its read ends early, with the
// state from before that version.
func TestAnIdenticalUpdateAtALaggingNode(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.NoPulls.Store(true)
		c.DelayLog(1, 300*time.Millisecond)
		put(t, c.Nodes[0], "K", "A")
		c.Begin("app", update("K", "A")).PrepareAt(0, 2, 3, 4)
		if w := put(t, c.Nodes[1], "K", "A"); !w.Unchanged || w.Version != 1 {
			t.Errorf("%+v", w)
		}
	})
}

func TestAnIdenticalUpdateBesideAnUndecidedPut(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "A")
		c.Begin("app", update("K", "B")).PrepareAt(0, 1, 2, 3, 4)
		began := time.Now()
		if w := put(t, n, "K", "A"); !w.Unchanged || w.Version != 1 || time.Since(began) > 100*time.Millisecond {
			t.Errorf("%+v after %v", w, time.Since(began))
		}
	})
}

// Only a new version outlasts the destroy, and under max_versions there must be none.
func TestAnIdenticalUpdateBesideAnUndecidedDestroy(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "A")
		destroy := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true}).PrepareAt(0, 1, 2, 3, 4)
		limitVersions(c, 2)
		_, err := n.Put(path("K"), "A")
		kind(t, "under max_versions", err, dsv.KindUnavailable)
		limitVersions(c, 0)
		put(t, n, "K", "A")
		n.Applied(0, destroy.Commit())
		f, err := get(n, dsv.ReadOptions{})
		value(t, "after the destroy", f, err, "A", 2)
	})
}

func TestAnIdenticalUpdateWaitsForSlowHolders(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "A")
		for _, far := range c.Nodes[1:] {
			c.Net.DelayBoth(far.Host, n.Host, 300*time.Millisecond)
		}
		if w := put(t, n, "K", "A"); !w.Unchanged {
			t.Errorf("%+v", w)
		}
	})
}

func TestALostValueCanBeOverwritten(t *testing.T) {
	for _, oneHangs := range []bool{false, true} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			limitVersions(c, 2)
			put(t, n, "K", "A")
			for _, holder := range c.Nodes[1:4] {
				holder.AlterResponse.Set(changeAnswers(func(m *wire.FetchResponse) { m.State, m.Shard = uint32(state.ShardMissing), nil }))
			}
			if oneHangs {
				c.Net.DelayBoth(c.Nodes[4].Host, n.Host, time.Minute)
			}
			if w := put(t, n, "K", "A"); w.Unchanged || w.Version != 2 {
				t.Errorf("one holder hangs: %v; %+v", oneHangs, w)
			}
		})
	}
}

// The log's clock lags, so the version has expired only for the gateway.
func TestAnUpdateWhereTheClocksDisagreeOnAnExpiry(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		op := dsv.Op{Kind: dsv.OpPut, Key: path("K").Key, Value: dsv.SecretOf([]byte("A")), TTLSeconds: 5}
		_, err := n.Gateway.Secrets.Write(ctx, n.Session(), path("K").NS, op, gateway.Meta{})
		c.Must(err)
		c.Broker.AdvanceClock(-5 * time.Second)
		time.Sleep(6 * time.Second)
		began := time.Now()
		if w := put(t, n, "K", "B"); w.Version != 2 || time.Since(began) > time.Second {
			t.Errorf("%+v after %v", w, time.Since(began))
		}
	})
}

func TestACallerWhoMayNotReadAlwaysMakesAVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		token, _ := c.Grant("blind", auth.Update, "app")
		put(t, c.Nodes[0], "K", "A")
		time.Sleep(time.Second)
		var wg sync.WaitGroup
		for _, n := range c.Nodes {
			wg.Go(func() {
				if w, err := send(n, dsv.OpUpdate, n.As(token), write("K", "A")); err != nil || w.Unchanged {
					t.Errorf("%+v, %v", w, err)
				}
			})
		}
		wg.Wait()
		f, err := get(c.Nodes[0], dsv.ReadOptions{})
		value(t, "after five updates", f, err, "A", 6)
	})
}
