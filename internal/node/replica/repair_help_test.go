package replica_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A helper helps the holder of a rank to repair that rank's shards, for versions that exist, and together with active
// stores. It helps nobody else, and with nothing else.
func TestHelp(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("K", "v"), create("GONE", "v"), create("LOST", "v"))
		at := h.PrepareAndCommit()
		d := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "GONE", Versions: []uint64{1}})
		at = max(at, d.PrepareAndCommit())
		holders := c.Config().HoldersOf(core.Path("app", "K").NS)
		helper := map[dsv.NodeID]*core.Node{}
		for _, n := range c.Nodes {
			n.Applied(0, at)
			helper[n.ID] = n
		}
		n := helper[holders[1]]
		change(c, n, func(tx store.Txn) error { _, err := tx.Delete(shardKey(h.Set(2))); return err })
		ask := func(from int, change func(*replica.RepairRequest)) ([]*replica.RepairPart, error) {
			q := replica.RepairRequest{Stores: map[int]dsv.StoreID{}}
			for rank := 1; rank <= 3; rank++ {
				q.Stores[rank] = helper[holders[rank]].Rep.Identity.ID()
			}
			for _, key := range []string{"K", "GONE", "LOST", "NEVER"} {
				q.Missing = append(q.Missing, state.ShardRef{Path: core.Path("app", key), Version: 1})
			}
			q.Missing = append(q.Missing, state.ShardRef{Path: core.Path("app", "K"), Version: 2})
			if change != nil {
				change(&q)
			}
			return n.Holder.HelpRepair(context.Background(), holders[from], q)
		}
		parts, err := ask(0, nil)
		if err != nil || len(parts) != 5 {
			t.Fatalf("%v, %v", parts, err)
		}
		for i, want := range []state.ShardState{state.ShardGood, state.ShardNotAsked, state.ShardMissing, state.ShardNotAsked, state.ShardNotAsked} {
			if p := parts[i]; state.ShardState(p.GetState()) != want || (want == state.ShardGood) != (len(p.GetPart()) > 0) {
				t.Errorf("%d: %v with %d bytes, want %v", i, state.ShardState(p.GetState()), len(p.GetPart()), want)
			}
		}
		for name, c := range map[string]struct {
			from   int
			change func(*replica.RepairRequest)
		}{
			"another owner's rank": {4, nil},
			"a helper's own rank":  {1, func(q *replica.RepairRequest) { q.Rank = 1 }},
			"too few helpers":      {0, func(q *replica.RepairRequest) { delete(q.Stores, 3) }},
			"a store not in force": {0, func(q *replica.RepairRequest) { q.Stores[3] = dsv.StoreID{1} }},
			"a choice without helper": {0, func(q *replica.RepairRequest) {
				q.Stores[4] = helper[holders[4]].Rep.Identity.ID()
				delete(q.Stores, 1)
			}},
			"no rank": {0, func(q *replica.RepairRequest) { q.Rank = 5 }},
		} {
			if parts, err := ask(c.from, c.change); err == nil {
				t.Errorf("%s: %v", name, parts)
			}
		}
	})
}

// To name a share set gets nobody a part of what is only staged, is of another path, or is destroyed and not yet removed.
func TestHelpByShareSet(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h, n := c.Begin("app", create("K", "v"), create("GONE", "v")), c.Nodes[0]
		n.Applied(0, h.PrepareAndCommit())
		q := replica.RepairRequest{Rank: c.Nodes[4].Rank(h.NS), Stores: map[int]dsv.StoreID{}}
		for _, m := range c.Nodes[:3] {
			q.Stores[m.Rank(h.NS)] = m.Rep.Identity.ID()
		}
		gives := func(key string, set dsv.ShareSet) bool {
			q.Missing = []state.ShardRef{{Path: core.Path("app", key), Version: 2, Set: set}} // no lookup finds this version
			parts, err := n.Holder.HelpRepair(t.Context(), c.Nodes[4].ID, q)
			c.Must(err)
			return len(parts[0].GetPart()) > 0
		}
		staged := c.Begin("app", create("STAGED", "v"))
		staged.PrepareAt(0)
		if own, foreign, open := gives("GONE", h.Set(1)), gives("K", h.Set(1)), gives("STAGED", staged.Set(0)); !own || foreign || open {
			t.Errorf("committed: %v, under another path: %v, staged: %v", own, foreign, open)
		}
		group := []*core.ManualTxn{c.Begin("app", create("A", "v")), c.Begin("app", create("B", "v"))}
		c.PrepareGroupAt(group, 0, 1, 2, 3)
		n.Applied(0, group[0].Commit())
		if decided, open := gives("A", group[0].Set(0)), gives("B", group[1].Set(0)); !decided || open {
			t.Errorf("of a shared row, committed: %v, staged: %v", decided, open)
		}
		change(c, n, func(tx store.Txn) error { return tx.Put([]byte("rd\x00\x00app\x00GONE\x00"), make([]byte, 16)) })
		if gives("GONE", h.Set(1)) {
			t.Error("it gives a part of a shard that waits for its removal")
		}
	})
}

// A node that asks for help without end does not keep others from theirs.
func TestHelpForEachInTurn(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		st := hook(n)
		at := c.Begin("app", create("K", "v")).PrepareAndCommit()
		n.Applied(0, at)
		holders, own := c.Config().HoldersOf(core.Path("app", "K").NS), n.Rank(core.Path("app", "K").NS)
		ask := func(rank int) error {
			q := replica.RepairRequest{Rank: rank, Stores: map[int]dsv.StoreID{own: n.Rep.Identity.ID()}, Missing: []state.ShardRef{{Path: core.Path("app", "K"), Version: 1}}}
			for _, m := range c.Nodes {
				if r := m.Rank(core.Path("app", "K").NS); r != rank && len(q.Stores) < 3 {
					q.Stores[r] = m.Rep.Identity.ID()
				}
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_, err := n.Holder.HelpRepair(ctx, holders[rank], q)
			return err
		}
		greedy, other := (own+1)%5, (own+2)%5
		var both sync.WaitGroup
		both.Add(2)
		defer both.Wait()       // before the nodes stop
		once(&st.view, func() { // the greedy one has its turn
			defer both.Done()
			go func() { defer both.Done(); _ = ask(greedy) }()
			if err := ask(other); err != nil {
				t.Errorf("another node: %v", err)
			}
		})
		c.Must(ask(greedy))
	})
}

// Two nodes in other hands ask a third for help, while the store of one of them claims the mask key
// of a fourth. What they get is not the key share of the third, times a factor.
func TestHelpWithCopiedMaskKey(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("K", "v"))
		h.PrepareAndCommit()
		holders, nodes := c.Config().HoldersOf(h.NS), map[dsv.NodeID]*core.Node{}
		for _, n := range c.Nodes {
			nodes[n.ID] = n
		}
		copied := nodes[holders[2]].Keys().Mask
		liar, at := c.ReplaceStore(nodes[holders[1]], func(s *proof.Store) { s.Mask = copied })
		n := nodes[holders[3]]
		n.Applied(0, at)
		parts, err := n.Holder.HelpRepair(context.Background(), holders[0], replica.RepairRequest{Missing: []state.ShardRef{{Path: core.Path("app", "K"), Version: 1}},
			Stores: map[int]dsv.StoreID{1: liar.ID, 2: nodes[holders[2]].Rep.Identity.ID(), 3: n.Rep.Identity.ID()}})
		if err != nil || state.ShardState(parts[0].GetState()) != state.ShardGood {
			t.Fatalf("%v, %v", parts, err)
		}
		share := h.Shard(0, 3)[36:68]
		for factor := range 256 {
			scaled := make([]byte, len(share))
			for i, b := range share {
				scaled[i] = times(b, byte(factor))
			}
			if bytes.Equal(scaled, parts[0].Part[:len(share)]) {
				t.Fatal("they have the key share of a third node")
			}
		}
	})
}

// times multiplies in GF(2^8), as package shard does.
func times(a, b byte) (p byte) {
	for ; b > 0; b >>= 1 {
		p ^= a * (b & 1)
		a = a<<1 ^ a>>7*0x1b
	}
	return p
}
