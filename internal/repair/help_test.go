// The tests of this package repair through the reads and writes of a whole cluster in a synctest bubble.

package repair_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

var ctx = context.Background()

func bubble(t *testing.T, opt core.Options, f func(*testing.T, *core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, core.New(t, opt)) })
}

func path(key string) dsv.Path { return core.Path("app", key) }

func put(t *testing.T, n *core.Node, key, value string) dsv.Written {
	t.Helper()
	w, err := n.Put(path(key), value)
	if err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
	return w
}

func get(t *testing.T, n *core.Node, key, want string, version uint64) dsv.Found {
	t.Helper()
	f, err := n.Gateway.Secrets.Get(ctx, n.Session(), path(key), dsv.ReadOptions{})
	if err != nil || string(f.Value.Reveal()) != want || f.Version != version {
		t.Fatalf("%s at %s: %q (version %d), %v; want %q (version %d)", key, n.ID, f.Value.Reveal(), f.Version, err, want, version)
	}
	return f
}

// lose removes shards of a share set behind their nodes' backs.
func lose(c *core.Cluster, set dsv.ShareSet, nodes ...int) {
	for _, i := range nodes {
		change(c, i, func(tx store.Txn) error {
			_, err := tx.Delete(set.AppendBinary([]byte("rs")))
			return err
		})
	}
}

func change(c *core.Cluster, i int, f func(store.Txn) error) {
	tx, err := c.Nodes[i].Store.Begin(context.Background(), store.ReadWrite)
	c.Must(err)
	c.Must(f(tx))
	err = tx.Commit()
	c.Must(err)
}

// settle lets the time pass in which a shard may still be on its way.
func settle(c *core.Cluster) {
	c.WaitSettled(time.Minute)
	time.Sleep(3 * time.Second)
}

// repairCount returns how many shards all nodes have repaired.
func repairCount(c *core.Cluster) (n int64) {
	for _, x := range c.Nodes {
		n += x.Repair.Done.Load()
	}
	return n
}

// shards are what the nodes hold of a version, opened, in rank order.
func shards(c *core.Cluster, key string, version uint64) (out [][]byte) {
	v, _ := c.Version(0, path(key), version)
	for _, h := range c.Config().HoldersOf(path(key).NS) {
		for _, n := range c.Nodes {
			if n.ID == h && n.Rep != nil {
				a, err := n.Rep.Shards.Fetch(ctx, replica.FetchRequest{Path: path(key), Set: v.ShareSet, ShardOnly: true})
				c.Must(err)
				out = append(out, a.Shard)
			}
		}
	}
	return out
}

// awaitRepaired waits until the shards of a first version are what they were.
func awaitRepaired(c *core.Cluster, key string, before [][]byte) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		if d := cmp.Diff(before, shards(c, key, 1)); d != "" {
			return fmt.Errorf("the shards are others:\n%s", d)
		}
		return nil
	})
}

// all checks that every node holds that many rows of shards, and has neither a missing shard nor a staged row. It
// counts rows, because lose bypasses the counters.
func all(t *testing.T, c *core.Cluster, shards int) {
	t.Helper()
	c.Eventually(time.Minute, func() error {
		for _, n := range c.Nodes {
			for prefix, want := range map[string]int{"rs": shards, "rh": 0, "rx": 0} {
				err := n.Rep.Database.View(func(tx store.Txn) error {
					got, err := tx.Count([]byte(prefix))
					if err == nil && got != want {
						err = fmt.Errorf("%s: %d rows %s, want %d", n.ID, got, prefix, want)
					}
					return err
				})
				if err != nil {
					return err
				}
			}
		}
		return nil
	})
}
