package replica_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// After an unclean close the store keeps what it has and takes a new id: what
// was acknowledged under the old one counts no more.
func TestUncleanStartTakesANewID(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		live := c.Begin("app", create("LIVE", "v"))
		live.PrepareAndCommit()
		h := c.Begin("app", create("K", "v"))
		h.PrepareAt(0, 1, 2, 3)
		old := n.Rep.Identity.ID()
		n.Crash()
		n.Start()
		n.Ready()
		if n.Rep.Identity.ID() == old {
			t.Fatal("an unclean store kept its id")
		}
		if a, err := live.Fetch(0, 0); err != nil || a.State != state.ShardGood || a.Store == old {
			t.Errorf("a live shard after it: %+v, %v", a, err)
		}
		for _, m := range c.Nodes {
			m.Applied(0, n.Rep.Partitions.Applied(0))
			if m.Rep.Partitions.IsActiveStore(0, n.ID, old) || !m.Rep.Partitions.IsActiveStore(0, n.ID, n.Rep.Identity.ID()) {
				t.Errorf("%s does not know the new store of %s", m.ID, n.ID)
			}
		}
		if at := n.Rep.Partitions.Head(0).HoldersChangedAt; at != 0 {
			t.Errorf("a crash changed the holders, at %d", at)
		}
		off := h.Commit() // 4 acknowledgements, one of them dead
		n.Applied(0, off)
		if s := h.Status(0); s.State != meta.TxNone {
			t.Errorf("decided on a dead acknowledgement: %+v", s)
		}
		h.PrepareAt(0) // acknowledged anew, it counts
		n.Applied(0, h.Commit())
		quiet(t, n, 2, 0)
		if s := h.Status(0); s.State != meta.TxCommitted {
			t.Errorf("%+v", s)
		}
		n.Stop()
		n.Start()
		n.Ready()
		if id := n.Rep.Identity.ID(); !n.Rep.Partitions.IsActiveStore(0, n.ID, id) {
			t.Error("a clean restart took a new id")
		}
	})
}

// Who starts from a copy of a directory, or has a volume that another machine had, cannot know that the process before
// has ended. So its store counts as a holder change.
func TestCopyOfADirectoryIsAHolderChange(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		start := func(location string) int64 {
			rc := n.Config()
			rc.LocationID = location
			c.Must(n.Open(rc))
			n.Ready()
			return n.Rep.Partitions.Head(0).HoldersChangedAt
		}
		n.Stop()
		if at := start("a"); at != 0 {
			t.Errorf("a directory that was closed cleanly changed the holders, at %d", at)
		}
		n.Crash()
		if at := start("a"); at != 0 {
			t.Errorf("a crash changed the holders, at %d", at)
		}
		n.Crash()
		at := start("b")
		if at == 0 {
			t.Error("a copy passes for the directory itself")
		}
		n.Crash()
		if now := start("b"); now != at {
			t.Errorf("a crash of the copy changed the holders, at %d", now)
		}
		c.CutLog(1)
		n.Crash()
		start("c")
		c.Eventually(time.Minute, func() error {
			if !c.Nodes[1].Peers.Reachable(n.ID) {
				return errors.New("who has not read of the copy does not let it in")
			}
			return nil
		})
	})
}

// A node that cannot read the log lets in who proves a store that it knows, also after the
// other one's crashes. Who has lost its directory must wait until its JOIN is read.
func TestHelloOfAnEarlierStore(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		blind, n := c.Nodes[0], c.Nodes[1]
		connected := func() error {
			if !blind.Peers.Reachable(n.ID) {
				return errors.New("not connected")
			}
			return nil
		}
		c.CutLog(0)
		for range 2 {
			n.Crash()
			n.Start()
			n.Ready()
			c.Eventually(10*time.Second, connected)
		}
		n.Wipe()
		n.Start()
		time.Sleep(10 * time.Second)
		if n.Rep.Health.Has(health.DelaysStart) || connected() == nil {
			t.Error("connected with a store that the other node does not know")
		}
		c.HealLog(0)
		c.Eventually(10*time.Second, connected)
	})
}

func shardKey(s dsv.ShareSet) []byte { return s.AppendBinary([]byte("rs")) }

// change writes into the store of a node that does not run.
func change(c *core.Cluster, n *core.Node, f func(store.Txn) error) {
	tx, err := n.Store.Begin(context.Background(), store.ReadWrite)
	c.Must(err)
	c.Must(f(tx))
	err = tx.Commit()
	c.Must(err)
}

// A row of another node, or of another share set, does not open.
func TestRowsDoNotMove(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("K", "v"))
		off := h.PrepareAndCommit()
		for _, n := range c.Nodes {
			n.Applied(0, off)
		}
		var compromised []byte
		c.Nodes[1].View(func(tx store.Txn) error {
			b, err := tx.Get(shardKey(h.Set(0)))
			compromised = b
			return err
		})
		if strings.Contains(string(compromised), string(h.Shard(0, c.Nodes[1].Rank(h.NS))[40:60])) {
			t.Error("a shard lies open in its row")
		}
		change(c, c.Nodes[0], func(tx store.Txn) error { return tx.Put(shardKey(h.Set(0)), compromised) })
		if a, err := h.Fetch(0, 0); err != nil || a.State != state.ShardDamaged {
			t.Errorf("a row of another node: %+v, %v", a, err)
		}
		change(c, c.Nodes[0], func(tx store.Txn) error { return tx.Put(shardKey(h.Set(0)), []byte{}) })
		if a, err := h.Fetch(0, 0); err != nil || a.State != state.ShardDamaged {
			t.Errorf("an empty row: %+v, %v", a, err)
		}
	})
}

// A store that is empty again replays everything; the shards that it held are missing, and it answers no reader before
// its own JOIN.
func TestEmptyStoreReplays(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i := range 10 {
			c.Begin("app", create("K"+string(rune('A'+i)), "v")).PrepareAndCommit()
		}
		d := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "KA", All: true})
		n.Applied(0, d.PrepareAndCommit())
		quiet(t, n, 9, 0)
		n.Wipe()
		n.Start()
		asked := 0
		for n.Rep.Health.Has(health.DelaysStart) {
			if _, err := d.Fetch(0, 0); err == nil {
				if n.Rep.Health.Has(health.DelaysStart) {
					t.Fatal("it answered before its own JOIN")
				}
			} else {
				asked++
			}
			time.Sleep(time.Millisecond)
		}
		if asked == 0 {
			t.Error("it was never asked in time")
		}
		if at := n.Rep.Partitions.Head(0).HoldersChangedAt; at == 0 {
			t.Error("a lost directory changed no holder")
		}
		quiet(t, n, 0, 9)
	})
}

// A JOIN that replaces this node's id stops it: another process runs in its
// name. Started again when that one is gone, it comes back under a new id.
func TestReplacedStoreStops(t *testing.T) {
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		id := n.Rep.Identity.ID()
		h := c.Begin("app", create("K", "v"))
		n.Applied(h.Tx.Partition, h.PrepareAndCommit())
		other, _ := c.ReplaceStore(n)
		select {
		case <-n.Rep.Lifecycle.Failed():
		case <-time.After(10 * time.Second):
			t.Fatal("it goes on")
		}
		if err := n.Rep.Lifecycle.Err(); err == nil || !strings.Contains(err.Error(), "replaced") {
			t.Errorf("%v", err)
		}
		if _, err := h.Fetch(0, 0); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("fetch: %v", err)
		}
		if err := c.Begin("app", create("L", "v")).TryPrepareAt(0); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("stage: %v", err)
		}
		if _, err := n.Rep.Appender.Barrier(context.Background(), 0); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("barrier: %v", err)
		}
		end := c.AppendBarrier(0)
		n.Rep.JoinAgain(0)
		time.Sleep(time.Second)
		if c.AppendBarrier(0) != end+1 {
			t.Error("a replaced store joins once more before it stops")
		}
		n.Stop()
		at := c.Nodes[1].Rep.Partitions.Applied(0)
		n.Start()
		n.Ready()
		if now := n.Rep.Identity.ID(); now == id || now == other.ID {
			t.Error("it came back under an old id")
		}
		n.Rep.AwaitScrub()
		quiet(t, n, 1, 0)
		if joins := n.Rep.Partitions.Applied(0) - at; joins > 2 {
			t.Errorf("%d records to come back", joins)
		}
	})
}

// A node whose own configuration is not the log's does not start.
func TestConfigDiffers(t *testing.T) {
	for name, change := range map[string]func(*replica.Config){
		"cluster": func(r *replica.Config) { r.ClusterID = "another" },
		"quorum":  func(r *replica.Config) { r.Quorum.K = 2; r.Quorum.W = 5 },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{Stopped: true}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				rc := n.Config()
				change(&rc)
				c.Must(n.Open(rc)) // it learns of it from the log
				select {
				case <-n.Rep.Lifecycle.Failed():
				case <-time.After(10 * time.Second):
					t.Fatal("it goes on")
				}
				if err := n.Rep.Lifecycle.Err(); err == nil || !strings.Contains(err.Error(), "configuration differs from") {
					t.Errorf("%v", err)
				}
				if !n.Rep.Health.Has(health.DelaysStart) {
					t.Error("it is ready")
				}
				n.Stop()
				n.Start()
				n.Ready()
				n.Stop()
				if err := n.Open(rc); err == nil || !strings.Contains(err.Error(), "configuration differs from") {
					t.Errorf("a start on a store that knows better: %v", err)
				}
			})
		})
	}
}

// spoil damages a shard row.
func spoil(c *core.Cluster, n *core.Node, set dsv.ShareSet) {
	change(c, n, func(tx store.Txn) error { return tx.Put(shardKey(set), []byte("rubbish")) })
}

// Until a node has read what came while it was off, its local answers may be old, and say so.
func TestLagAfterAStart(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		n.Stop()
		at := c.AppendBarrier(0)
		c.DelayLog(0, 10*time.Millisecond) // else the node may have read the record before Start returns
		n.Start()
		if n.Rep.Partitions.Applied(0) >= at || n.Rep.Freshness.Lag(0) == 0 {
			t.Errorf("at the start: %d of %d records, lag %v", n.Rep.Partitions.Applied(0), at, n.Rep.Freshness.Lag(0))
		}
		n.Ready()
		if n.Rep.Partitions.Applied(0) < at || n.Rep.Freshness.Lag(0) > 0 {
			t.Errorf("then: %d of %d records, lag %v", n.Rep.Partitions.Applied(0), at, n.Rep.Freshness.Lag(0))
		}
	})
}

// A JOIN that is on its way is not sent again, whatever else is applied meanwhile: status would call
// the second one a record that was none.
func TestOneJoinAtATime(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		r := c.Nodes[0].Rep
		before := r.Partitions.Applied(0)
		r.JoinAgain(0)
		r.JoinAgain(0)
		time.Sleep(time.Second)
		if n := r.Partitions.Applied(0) - before; n != 1 {
			t.Errorf("%d records, not 1", n)
		}
	})
}

// Only the other partitions have the CONFIG with a node's new key, as when the control topic is damaged.
func TestANewKeyThatTheControlTopicLacks(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, next := c.Nodes[0], c.Config()
		public, key, _ := ed25519.GenerateKey(nil)
		next.MemberKeys = append([][]byte{public}, next.MemberKeys[1:]...)
		c.ActivateConfig(next, 0)
		time.Sleep(time.Second)
		n.Stop()
		rc := n.Config()
		rc.MemberKey = dsv.SecretOf(key.Seed())
		c.Must(n.Open(rc))
		if time.Sleep(10 * time.Second); n.Rep.Lifecycle.Err() != nil {
			t.Error(n.Rep.Lifecycle.Err())
		}
	})
}
