package peer_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// A hostile node has a token that may read one namespace, and the share set of
// a secret in another, which stands in the log. It asks every holder for that
// share set under a path that the token may read, and must get no shard.
func TestShardOfAnotherPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		hostile := c.Nodes[4]
		victim := c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: "PASSWORD", Value: "s3cret"})
		hostile.Applied(0, victim.PrepareAndCommit())
		text, _ := c.Grant("thief", auth.Read, "mine")
		mine := sameRanks(c, "app")

		fetch := func(path dsv.Path, token dsv.Secret) (dsv.Secret, error) {
			g := hostile.Peers.Gather(context.Background(), c.Config().HoldersOf(path.NS), replica.FetchRequest{Path: path, Set: victim.Set(0)},
				peer.Proof{Signer: c.Signer(token), Verbs: auth.Read, Revision: 4})
			defer g.Close()
			g.More(5)
			shards := map[int][]byte{}
			for r, ok := g.Next(context.Background(), time.Hour); ok; r, ok = g.Next(context.Background(), time.Hour) {
				if r.Err != nil {
					t.Errorf("%s refused: %v", r.Node, r.Err)
				}
				shards[r.Rank] = r.Response.Shard
			}
			return combine(c, hostile, victim, shards)
		}
		if got, err := fetch(core.Path("app", "PASSWORD"), c.Token); err != nil || string(got.Reveal()) != "s3cret" {
			t.Fatalf("who may read it: %v", err)
		}
		if got, err := fetch(mine, text); err == nil {
			t.Errorf("a token for %q read app:PASSWORD: %q", mine.NS, got.Reveal())
		}
		synctest.Wait() // until the holders have looked at what was asked for
		for _, n := range c.Nodes {
			if st := n.Rep.Inspector.Stats(); st.Damaged != 0 || st.Missing != 0 {
				t.Errorf("%s: the attack left %d damaged rows and %d missing shards", n.ID, st.Damaged, st.Missing)
			}
		}
	})
}

// A read ends with k replies. It repairs its own node's shard only if that reply is among them.
func TestOwnReplyComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n, path := c.Nodes[0], core.Path("app", "K")
		holders := c.Config().HoldersOf(path.NS)
		proof := peer.Proof{Signer: c.Signer(c.Token), Verbs: auth.Read}
		g := n.Peers.Gather(t.Context(), holders, replica.FetchRequest{Path: path}, proof)
		defer g.Close()
		g.Prefer(func(rank int) bool { return holders[rank] != n.ID })
		g.More(len(holders) - 1)
		time.Sleep(time.Second)
		g.More(1)
		if first, _ := g.Next(t.Context(), time.Second); first.Node != n.ID {
			t.Errorf("the first reply is that of %q", first.Node)
		}
	})
}

// sameRanks is a path under the prefix "mine" whose holders have the ranks that
// they have for ns.
func sameRanks(c *core.Cluster, ns string) dsv.Path {
	want := fmt.Sprint(c.Config().HoldersOf(core.Path(ns, "K").NS))
	for i := 0; ; i++ {
		if p := core.Path(fmt.Sprintf("mine/%d", i), "K"); fmt.Sprint(c.Config().HoldersOf(p.NS)) == want {
			return p
		}
	}
}

// combine rebuilds the value of a hand's first operation from shards.
func combine(c *core.Cluster, n *core.Node, h *core.ManualTxn, shards map[int][]byte) (dsv.Secret, error) {
	path := core.Path(h.NS.String(), "PASSWORD")
	var v meta.Version
	n.View(func(tx store.Txn) (err error) {
		v, _, err = meta.LookupVersion(tx, n.Rep.Partitions.PartitionOf(path.NS), path, 1)
		return err
	})
	b := shard.Binding{ClusterID: c.Config().ClusterID, Path: path, Set: h.Set(0)}
	value, err := inspect.Combine(c.Config().Q, b, v.Digests, shards)
	return value, err
}

// Anybody can have a node ask all members for their Info, many times at once.
func TestInfoIsNoLargerThanTheClusterNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		for _, try := range []struct {
			what     string
			honest   bool
			describe func(*wire.Info)
		}{
			{"a warning", true, func(i *wire.Info) { i.Warning = strings.Repeat("w", 1024) }},
			{"many partitions", false, func(i *wire.Info) { i.Partitions = slices.Repeat([]*wire.PartitionStatus{{}}, 1000) }},
			{"a huge warning", false, func(i *wire.Info) { i.Warning = strings.Repeat("w", 1<<20) }},
		} {
			c.Nodes[1].Describe.Set(try.describe)
			if _, err := c.Nodes[0].Peers.Info(t.Context(), "n2"); (err == nil) != try.honest {
				t.Errorf("%s: %v", try.what, err)
			}
		}
	})
}
