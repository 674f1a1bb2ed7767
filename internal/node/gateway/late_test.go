package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A caller repeats a write whose outcome is unknown, and is refused. The first try must not take effect later.
func TestRefusalEndsEarlierTries(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		put(t, a, "warm", "x")
		put(t, b, "warm2", "x")
		destroy := request{Path: path("K"), All: true, Meta: gateway.Meta{IdempotencyKey: "one"}}
		c.DelayLog(0, 5*time.Second)
		_, err := send(a, dsv.OpDestroy, a.Session(), destroy)
		if dsv.KindOf(err) != dsv.KindUnknownOutcome {
			t.Fatalf("the first try: %v", err)
		}
		for range 2 { // before and after the secret is made
			if _, err = send(b, dsv.OpDestroy, b.Session(), destroy); dsv.KindOf(err) != dsv.KindNotFound {
				t.Errorf("a later try: %v", err)
			}
			put(t, b, "K", "new")
		}
		time.Sleep(3 * time.Second)
		c.DelayLog(0, 0)
		if _, err := get(b, dsv.ReadOptions{Version: 1}); err != nil {
			t.Errorf("the acknowledged create is gone: %v", err)
		}
		time.Sleep(20 * time.Second)
	})
}

// A node that reads no log knows the holders under stores that they have left behind.
func TestCallerOfANodeThatLags(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "x")
		c.CutLog(0)
		for _, n := range c.Nodes[1:4] {
			n.Crash()
			n.Start()
			c.Eventually(time.Minute, func() error { return n.Rep.Health.Check(health.DelaysStart) })
			n.Stop()
			n.Start()
			c.Eventually(time.Minute, func() error { return n.Rep.Health.Check(health.DelaysStart) })
		}
		time.Sleep(3 * time.Second)
		for _, consistency := range []dsv.ReadOptions{{}, {Consistency: dsv.Local}} {
			if _, err := get(c.Nodes[0], consistency); dsv.KindOf(err) == dsv.KindUnauthenticated {
				t.Errorf("%v: a valid token: %v", consistency.Consistency, err)
			}
		}
	})
}

// slowStore pauses after each commit while on is set.
type slowStore struct {
	store.Store
	on *atomic.Bool
}

// slowDown starts a node again on a slowStore, and returns its switch.
func slowDown(n *core.Node) *atomic.Bool {
	on := new(atomic.Bool)
	n.Stop()
	n.Store = slowStore{n.Store, on}
	n.Start()
	n.Ready()
	return on
}

type slowTxn struct {
	store.Txn
	on *atomic.Bool
}

func (s slowStore) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	if err != nil {
		return nil, err
	}
	return slowTxn{tx, s.on}, nil
}

func (s slowTxn) Commit() error       { return s.pause(s.Txn.Commit()) }
func (s slowTxn) CommitNoSync() error { return s.pause(s.Txn.CommitNoSync()) }

func (s slowTxn) pause(err error) error {
	if s.on.Load() {
		time.Sleep(200 * time.Millisecond)
	}
	return err
}

// The store shows a record a moment before the replica tells that it is applied.
func TestPositionIsAsNewAsTheContent(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		on := slowDown(n)
		put(t, c.Nodes[0], "K", "old")
		time.Sleep(time.Second)
		on.Store(true)
		w := put(t, c.Nodes[0], "K", "new")
		time.Sleep(300 * time.Millisecond)
		f, err := get(n, dsv.ReadOptions{Consistency: dsv.Local})
		c.Must(err)
		on.Store(false)
		if f.Version != w.Version || f.Position.Offset < w.Position.Offset {
			t.Errorf("version %d (committed at %v) came with %v", f.Version, w.Position, f.Position)
		}
		time.Sleep(time.Second)
	})
}

// After a long scan in which no helper was of use, repair goes on soon.
func TestRepairAfterAFruitlessScan(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		a := c.Nodes[0]
		c.Nodes[4].Stop()
		for i := range 20 {
			var ops []dsv.Op
			for j := range 256 {
				ops = append(ops, dsv.Op{Kind: dsv.OpCreate, Key: path(fmt.Sprintf("K%d_%d", i, j)).Key, Value: dsv.SecretOf([]byte("x"))})
			}
			_, err := a.Gateway.Secrets.Batch(context.Background(), a.Session(), path("K").NS, ops, gateway.Meta{})
			c.Must(err)
		}
		var on atomic.Bool
		on.Store(true)
		c.Nodes[3].Stop()
		c.Nodes[2].AlterResponse.Set(func(kind byte, b []byte) []byte {
			if kind == 5 /* help */ && on.Load() {
				time.Sleep(3 * time.Second)
			}
			return b
		})
		c.Nodes[4].Start()
		time.Sleep(75 * time.Second)
		on.Store(false)
		c.Nodes[3].Start()
		began, missing := time.Now(), c.Nodes[4].Rep.Inspector.Stats().Missing
		for c.Nodes[4].Rep.Inspector.Stats().Missing > 0 && time.Since(began) < 20*time.Minute {
			time.Sleep(time.Second)
		}
		if d := time.Since(began); d > time.Minute {
			t.Errorf("%d missing shards stayed for %v after all nodes were well", missing, d)
		}
	})
}

// The store shows a revocation before the book knows it. A second one then must name who takes the token still.
func TestRevokeAgainWhileTheDiskSyncs(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		on := slowDown(n)
		_, id := c.Grant("leaked", auth.AllVerbs, "app")
		time.Sleep(2 * time.Second)
		c.CutLog(4)
		on.Store(true)
		c.RevokeToken(id)
		time.Sleep(100 * time.Millisecond)
		done, err := n.Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(auth.Revocation(id)).GetSetting()))
		if err != nil || fmt.Sprint(done.Missing) != "[n5]" || n.Rep.Partitions.Tokens().Has(id) {
			t.Errorf("missing %v, %v", done.Missing, err)
		}
		on.Store(false)
		time.Sleep(time.Second)
	})
}

// A secret gets a new version, and the old one is destroyed, while a batch reads it. It was never gone.
func TestBatchGetBesideRotation(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		var ops []dsv.Op
		for i := range 64 {
			put(t, a, fmt.Sprint("F", i), "x")
			ops = append(ops, dsv.Op{Kind: dsv.OpGet, Key: path(fmt.Sprint("F", i)).Key})
		}
		put(t, a, "K", "old")
		ops = append(ops, dsv.Op{Kind: dsv.OpGet, Key: path("K").Key})
		time.Sleep(time.Second)
		for i, n := range c.Nodes {
			if i != 1 {
				c.Net.DelayBoth(b.Host, n.Host, 10*time.Millisecond)
			}
		}
		done := make(chan error)
		go func() {
			_, err := b.Gateway.Secrets.Batch(ctx, b.Session(), path("K").NS, ops, gateway.Meta{})
			done <- err
		}()
		time.Sleep(25 * time.Millisecond)
		put(t, a, "K", "new")
		_, err := send(a, dsv.OpDestroy, a.Session(), request{Path: path("K"), Versions: []uint64{1}})
		c.Must(err)
		if err := <-done; err != nil && dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("batch: %v (%v)", err, dsv.CodeOf(err))
		}
		time.Sleep(time.Second)
	})
}

// An attacker impersonates a node while that is off after a crash, and leaves. A mere crash, or a new disk, warns of nothing.
func TestAttackerIsSeen(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		n := c.Nodes[1]
		for i, end := range []func(){n.Wipe, n.Crash, func() { n.Crash(); c.ReplaceStore(n) }} {
			end()
			time.Sleep(5 * time.Second)
			n.Start()
			time.Sleep(10 * time.Second)
			s, err := gateway.New(n.GatewayConfig(memberList{})).Cluster.Status(ctx, n.Session())
			if err != nil || strings.Contains(fmt.Sprint(s.Warnings), "n2 has found that another data directory") != (i == 2) {
				t.Errorf("case %d: %q, %v", i, s.Warnings, err)
			}
		}
	})
}

// Anybody who has seen a revocation can send it again. That must not make a node ask all others each time.
func TestRepeatedRevocationsShareTheirPolls(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		_, id := c.Grant("gone", auth.Read, "app")
		again := auth.ToAPISetting(c.Signed(auth.Revocation(id)).GetSetting())
		c.RevokeToken(id)
		time.Sleep(time.Second)
		var asked atomic.Int64
		c.Nodes[1].Describe.Set(func(*wire.Info) { asked.Add(1) })
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				if done, err := c.Nodes[0].Gateway.Access.PutSetting(ctx, again); err != nil || len(done.Missing) > 0 {
					t.Errorf("missing %v, %v", done.Missing, err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		if wg.Wait(); asked.Load() > 12 {
			t.Errorf("n2 was asked %d times in 100 ms", asked.Load())
		}
	})
}
