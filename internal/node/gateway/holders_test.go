package gateway_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// held is a store that applies no records while it is held.
type held struct {
	store.Store
	turn chan struct{} // full while it is held
}

func (h *held) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	if m == store.ReadWriteReserve {
		h.turn <- struct{}{}
		<-h.turn
	}
	return h.Store.Begin(ctx, m)
}

// The stores of two nodes are replaced, and their old processes do not know it. The reader has
// heard of neither change, so the answers of these two would be good for it. But one of them knows
// of the other's end. It does not help that the reader applies that while it waits.
func TestHolderChangeIsNamed(t *testing.T) {
	for name, applies := range map[string]bool{"the reader stays behind": false, "it applies the change": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, tight, func(t *testing.T, c *core.Cluster) { changeIsNamed(t, c, applies) })
		})
	}
}

func changeIsNamed(t *testing.T, c *core.Cluster, applies bool) {
	put(t, c.Nodes[0], "K", "old")
	c.WaitSettled(time.Minute)
	reader := c.Nodes[2]
	reader.Stop()
	h := &held{reader.Store, make(chan struct{}, 1)}
	reader.Store = h
	reader.Start()
	reader.Ready()
	h.turn <- struct{}{}
	defer func() {
		if !applies {
			<-h.turn
		}
	}()
	first, at := c.ReplaceStore(c.Nodes[0])
	c.Nodes[1].Applied(0, at)
	time.Sleep(time.Second) // the reader has fetched it
	c.CutLog(2)
	c.CutLog(1)
	second, at2 := c.ReplaceStore(c.Nodes[1])
	c.Nodes[3].Applied(0, at2)
	w := c.Begin("app", update("K", "new"))
	w.Ack(0, first)
	w.Ack(1, second)
	w.Ack(3, c.Nodes[3].Keys())
	c.Nodes[3].Applied(0, w.Commit())
	if s := w.Status(3); s.State != meta.TxCommitted {
		t.Fatalf("%v", s.State)
	}
	c.Cut(2, 3)
	l := reading(reader, dsv.ReadOptions{})
	if applies {
		time.Sleep(10 * time.Millisecond)
		<-h.turn
	}
	if <-l.done; l.err == nil {
		t.Errorf("%q with the word of replaced stores", l.found.Value.Reveal())
	}
	if got := reader.Rep.Partitions.Applied(0); (got == at) != applies {
		t.Errorf("the reader has applied %d, the change is at %d", got, at)
	}
}

// Two nodes have not read that a store was replaced, and one of them has the old one. A
// strict read would believe both. So nobody acknowledges a write behind the change before the one
// that can still be told has read it.
func TestNewStoreMustBeKnown(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		c.CutLog(1)
		c.CutLog(2)
		_, at := c.ReplaceStore(c.Nodes[1])
		c.Nodes[0].Applied(0, at)
		h := c.Begin("app", update("K", "new"))
		if err := h.TryPrepareAt(0); !errors.Is(err, replica.ErrHoldersUnconfirmed) {
			t.Errorf("acknowledged: %v", err)
		}
		c.HealLog(2)
		c.Nodes[2].Applied(0, at)
		h.PrepareAt(0, 2, 3)
		c.Nodes[0].Applied(0, h.Commit())
		reading(c.Nodes[2], dsv.ReadOptions{}).want(t, "new", 2)
	})
}

// Two stores are replaced at once. The first new one has not read that the second was replaced, and
// would believe its old process. So it has to read that too before anybody acknowledges a write.
func TestNewStoreMustKnowTheNext(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		c.WaitSettled(time.Minute)
		connected := func(i, j int) {
			c.Eventually(time.Minute, func() error {
				if !c.Nodes[i].Peers.Reachable(c.Nodes[j].ID) {
					return errors.New("not connected")
				}
				return c.Nodes[i].Rep.Health.Check(health.DelaysStart)
			})
		}
		c.CutLog(2)
		c.CutLog(3)
		c.Nodes[0].Wipe()
		c.Nodes[0].Start()
		connected(0, 1)
		c.CutLog(0)
		c.CutLog(1)
		second, at := c.ReplaceStore(c.Nodes[1])
		for _, i := range []int{2, 3} { // they ask the others only when they have read of both
			for j := range i {
				c.Cut(i, j)
			}
			c.HealLog(i)
		}
		for _, i := range []int{2, 3} {
			c.Nodes[i].Applied(0, at)
			for j := range i {
				c.Heal(i, j)
			}
		}
		connected(2, 0)
		connected(2, 3)
		h := c.Begin("app", update("K", "new"))
		if err := h.TryPrepareAt(2); !errors.Is(err, replica.ErrHoldersUnconfirmed) {
			h.PrepareAt(3).Ack(1, second)
			c.Nodes[2].Applied(0, h.Commit())
			c.Cut(0, 2)
			c.Cut(0, 3)
			f, err := head(c.Nodes[0], dsv.ReadOptions{})
			t.Fatalf("version 2 is committed, and a strict read says %d, %v", f.Version, err)
		}
		c.HealLog(0)
		c.Nodes[0].Applied(0, at)
		h.PrepareAt(0, 2, 3)
	})
}

// Whatever stores are replaced, writes go on while k are left, and w nodes are there.
func TestWritesAfterNewStores(t *testing.T) {
	start := func(c *core.Cluster, nodes ...int) {
		for _, i := range nodes {
			c.Nodes[i].Start()
		}
		for _, i := range nodes {
			c.Nodes[i].Ready()
		}
	}
	for name, harm := range map[string]func(*core.Cluster){
		"two directories at once": func(c *core.Cluster) {
			c.Nodes[0].Wipe()
			c.Nodes[1].Wipe()
			start(c, 0, 1)
		},
		"a directory while another node is off": func(c *core.Cluster) {
			c.Nodes[4].Stop()
			c.Nodes[1].Wipe()
			start(c, 1)
		},
		"three directories in turn, then the power, and another node is gone": func(c *core.Cluster) {
			for i := range 3 {
				c.Nodes[i].Wipe()
				start(c, i)
				put(c.T, c.Nodes[3], "L", "v")
			}
			for _, n := range c.Nodes {
				n.Crash()
			}
			start(c, 0, 1, 2, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				harm(c)
				put(t, c.Nodes[0], "K", "v")
			})
		})
	}
}

// Four of five directories are replaced at once, and the fifth node stays off. It could still answer
// reads together with old processes of the others. The error names the way out. Until then the nodes
// ask each other once a second.
func TestNewStoresWaitForTheLastOne(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.Nodes[4].Stop()
		for _, n := range c.Nodes[:4] {
			n.Wipe()
		}
		for _, n := range c.Nodes[:4] {
			n.Start()
		}
		for _, n := range c.Nodes[:4] {
			n.Ready()
		}
		_, err := c.Nodes[0].Gateway.Secrets.Write(ctx, c.Nodes[0].Session(), core.Path("app", "K").NS, dsv.Op{Kind: dsv.OpPut, Key: core.Path("app", "K").Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{})
		if e := dsv.AsError(err); dsv.CodeOf(err) != dsv.CodeWriteQuorum || !strings.Contains(e.Detail, "which are down or slow. Start those") {
			t.Errorf("%v", err)
		}
		asked := c.PeerRequests.Load()
		time.Sleep(time.Minute)
		if n := c.PeerRequests.Load() - asked; n > 1000 { // three others each
			t.Errorf("4 nodes ask each other %d times in a minute", n)
		}
		c.Nodes[4].Start()
		c.Nodes[4].Ready()
		put(t, c.Nodes[0], "K", "v")
	})
}

// One node that replaces its store again and again does not keep the others from writing.
func TestNewStoresWithoutEnd(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		for i := range 4 {
			for j := range i {
				c.Net.DelayBoth(c.Nodes[i].Host, c.Nodes[j].Host, 5*time.Millisecond)
			}
		}
		end := make(chan struct{})
		var joins sync.WaitGroup
		defer joins.Wait()
		defer close(end)
		c.Nodes[4].Stop()
		joins.Go(func() {
			for {
				select {
				case <-end:
					return
				case <-time.After(4 * time.Millisecond):
					c.ReplaceStore(c.Nodes[4])
				}
			}
		})
		time.Sleep(time.Second)
		for range 5 {
			put(t, c.Nodes[0], "K", "w"+time.Now().String())
		}
	})
}

// The directory of n1 is replaced while its old process goes on. n4 and n5 cannot read the log. While the
// others ask who knows of it, n5 is removed. It answers reads of n1 and n4 all the same, so it still counts.
func TestAHolderLeavesDuringTheQuery(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1}, func(t *testing.T, c *core.Cluster) {
		next, _, err := c.ConfigWithMember(c.Nodes[5]).AssignLearners("n5", "n6")
		c.Must(err)
		c.ActivateConfig(next, 0)
		put(t, c.Nodes[0], "K", "old")
		c.WaitSettled(time.Minute)
		for _, i := range []int{0, 3, 4} {
			c.CutLog(i)
		}
		asks := c.Nodes[1]
		c.Net.DelayBoth(asks.Host, c.Nodes[2].Host, 50*time.Millisecond)
		_, at := c.ReplaceStore(c.Nodes[0])
		asks.Applied(0, at)
		time.Sleep(10 * time.Millisecond) // it asks
		c.ActivateConfig(c.Config().RemoveMember("n5"), 0)
		time.Sleep(time.Second)
		if o := asks.Rep.Inspector.Info().GetHolderChanges()[0]; o.Applied <= at || o.Known >= at {
			t.Errorf("three stores do not know of the change at %d, and it counts as known: %v", at, o)
		}
	})
}

// A member that holds nothing can leave while another one is off: no reader asks it.
func TestASpareLeaves(t *testing.T) {
	bubble(t, core.Options{Nodes: 5, Quorum: tight.Quorum}, func(t *testing.T, c *core.Cluster) {
		if holds, _ := c.Config().PartitionCounts("n5"); holds > 0 {
			t.Fatal("n5 is no spare")
		}
		c.Nodes[3].Stop()
		c.ActivateConfig(c.Config().RemoveMember("n5"), 0)
		put(t, c.Nodes[0], "K", "v")
	})
}
