package repair_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A node that lost its directory gets all its shards again: of every version, old ones and
// deleted ones too.
func TestNewDisk(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for i := range 4 {
			for v := range 3 {
				put(t, n, fmt.Sprint("K", i), fmt.Sprint("v", v))
			}
		}
		_, err := n.Gateway.Secrets.Write(ctx, n.Session(), path("K3").NS, dsv.Op{Kind: dsv.OpDelete, Key: path("K3").Key}, gateway.Meta{})
		c.Must(err)
		settle(c)
		all(t, c, 12)
		before := shards(c, "K1", 2)
		c.Nodes[4].Wipe()
		c.Nodes[4].Start()
		c.Nodes[4].Ready()
		if !c.Nodes[4].Rep.Shards.Filling() {
			t.Error("a node with an empty disk passes for one that has its shards")
		}
		all(t, c, 12)
		c.Eventually(time.Minute, func() error {
			for _, n := range c.Nodes {
				if !n.Rep.Freshness.InSync() || n.Rep.Shards.Filling() {
					return fmt.Errorf("%s: whole %v, filling %v", n.ID, n.Rep.Freshness.InSync(), n.Rep.Shards.Filling())
				}
			}
			return nil
		})
		if d := cmp.Diff(before, shards(c, "K1", 2)); d != "" {
			t.Errorf("the shards are others:\n%s", d)
		}
		c.Nodes[0].Stop()
		c.Nodes[1].Stop()
		for i := range 3 {
			get(t, c.Nodes[4], fmt.Sprint("K", i), "v2", 3)
		}
	})
}

// A new disk that took its snapshot from a rebuilt log, or from a backup, has no list of its missing shards. Until all
// shards are checked, it does not count as filled.
func TestNewDiskWithASnapshot(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		for i := range 20 {
			put(t, c.Nodes[0], fmt.Sprint("K", i), "v")
		}
		settle(c)
		fresh := c.Nodes[4]
		fresh.Crash()
		change(c, 4, func(tx store.Txn) error {
			err1 := core.DeletePrefix(tx, "rs")
			_, err2 := tx.Delete([]byte("rf"))
			return errors.Join(err1, err2)
		})
		fresh.Start()
		for fresh.Rep.Shards.Filling() {
			time.Sleep(time.Millisecond)
		}
		if s := fresh.Rep.Inspector.Stats(); s.Shards != 20 {
			t.Errorf("it passes for filled with %d shards and %d missing shards", s.Shards, s.Missing)
		}
	})
}

// A new disk with most of its shards counts as filled when it gets no fuller. Otherwise a neighbour that never comes
// back would keep the new machine out of every load balancer. It is not in sync then, so no other may be replaced.
func TestNewDiskWhileOthersAreAway(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "A", "v")
		put(t, c.Nodes[0], "B", "v")
		settle(c)
		fresh := c.Nodes[4]
		fresh.Wipe()
		lose(c, versionSet(c, "A", 1), 0) // n2 and n3 have it, and n4
		c.Nodes[3].Stop()
		c.Nodes[2].Stop()
		fresh.Start()
		time.Sleep(10 * time.Minute)
		if !fresh.Rep.Shards.Filling() {
			t.Errorf("two others answer, and it passes for filled with %+v", fresh.Rep.Inspector.Stats().Missing)
		}
		c.Nodes[2].Start()
		c.Eventually(10*time.Minute, func() error {
			if fresh.Rep.Shards.Filling() {
				return errors.New("it still waits for n4")
			}
			return nil
		})
		if missing := fresh.Rep.Inspector.Stats().Missing; missing != 1 || fresh.Rep.Freshness.InSync() {
			t.Errorf("%d missing shards, whole: %v", missing, fresh.Rep.Freshness.InSync())
		}
		c.Nodes[3].Start()
		all(t, c, 2)
	})
}
