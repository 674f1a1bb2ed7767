package compat

import (
	"crypto/rand"
	"fmt"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestHedgedWrites shows for the latest release and the tree what the client relies on when it sends one write to two nodes.
func TestHedgedWrites(t *testing.T) {
	release.Require(t)
	t.Parallel()
	for _, r := range []*release.Release{release.Latest(), release.Tree} {
		t.Run(r.Name, func(t *testing.T) {
			c, s := startCluster(t, cluster.Options{Bin: r.Bin(t)})
			token := c.Layout().Token()
			nodes := [2]*client.Client{s.client(t, token, c.Endpoint(0)), s.client(t, token, c.Endpoint(1))}
			for i := range long.Choose(2, 20) {
				writeAtBoth(t, nodes, fmt.Sprint("KEY", i))
			}
			writePastPausedNode(t, c)
		})
	}
}

// writeAtBoth takes a secret through its life. Each write goes to both nodes at once, which must answer alike.
func writeAtBoth(t *testing.T, nodes [2]*client.Client, key string) {
	ctx := t.Context()
	p, err := dsv.ParsePath("hedge", key)
	must(t, err)
	type write func(*client.Client, *client.WriteOptions) (dsv.Written, error)
	put := func(value string, ifVersion *uint64) write {
		return func(c *client.Client, o *client.WriteOptions) (dsv.Written, error) {
			o.IfVersion = ifVersion
			return c.Put(ctx, p, dsv.SecretOf([]byte(value)), o)
		}
	}
	for i, step := range []write{
		func(c *client.Client, o *client.WriteOptions) (dsv.Written, error) {
			return c.Create(ctx, p, dsv.SecretOf([]byte("one")), o)
		},
		put("two", nil),
		put("three", new(uint64(2))),
		func(c *client.Client, o *client.WriteOptions) (dsv.Written, error) { return c.Delete(ctx, p, o) },
		func(c *client.Client, o *client.WriteOptions) (dsv.Written, error) { return c.Undelete(ctx, p, o) },
		func(c *client.Client, o *client.WriteOptions) (dsv.Written, error) {
			return c.Destroy(ctx, p, []uint64{1}, o)
		},
	} {
		once := rand.Text()
		var got [2]dsv.Written
		var tries sync.WaitGroup
		for n, node := range nodes {
			tries.Go(func() {
				var err error
				if got[n], err = step(node, &client.WriteOptions{IdempotencyKey: once}); err != nil || got[n].Unchanged {
					t.Errorf("step %d: %+v, %v", i, got[n], err)
				}
			})
		}
		tries.Wait()
		if got[0].Version != got[1].Version || got[0].Operation != got[1].Operation {
			t.Fatalf("step %d has two outcomes: %+v", i, got)
		}
	}
	expectNewest(t, nodes[0], p, 3, "three")
}

// writePastPausedNode leaves a write in the socket of a paused node, which gets it after a later write.
func writePastPausedNode(t *testing.T, c *cluster.Cluster) {
	// No try times out, so only a hedge can get an answer.
	api, err := client.New(client.Config{
		Endpoints: c.Endpoints(), CAFile: c.Layout().CACert(), TokenFile: c.Layout().Token(), Timeout: limit, AttemptTimeout: 2 * limit,
	})
	must(t, err)
	defer api.Close()
	p, err := dsv.ParsePath("hedge", "PAUSED")
	must(t, err)
	put := func(value string) {
		_, err := api.Put(t.Context(), p, dsv.SecretOf([]byte(value)), nil)
		must(t, err)
	}
	put("one")
	must(t, c.Node(0).Pause())
	put("two")
	put("three")
	must(t, c.Node(0).Resume())
	resumed, err := c.Client(0)
	must(t, err)
	defer resumed.Close()
	expectNewest(t, resumed, p, 3, "three")
}

func expectNewest(t *testing.T, c *client.Client, p dsv.Path, version uint64, value string) {
	t.Helper()
	found, err := c.Get(t.Context(), p, &dsv.ReadOptions{Consistency: dsv.Index})
	must(t, err)
	if found.Version != version || string(found.Value.Reveal()) != value {
		t.Errorf("%s is %q in version %d", p, found.Value.Reveal(), found.Version)
	}
}
