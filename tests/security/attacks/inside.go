package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// replay shows each node a caller's statement that was made for its store. Where the attacker has none,
// he shows the one that his own store got.
func replay(ctx context.Context, t *attacker) (string, error) {
	has := map[dsv.NodeID]*wire.Proof{}
	for _, path := range t.all("statement.*") {
		p := new(wire.Proof)
		b, err := os.ReadFile(path)
		if err = cmp.Or(err, wire.Unmarshal(b, p, 100)); err != nil {
			return "", err
		}
		has[dsv.NodeID(filepath.Ext(path)[1:])] = p
	}
	return t.gather(ctx, func(n *compromisedNode, ctx context.Context, v meta.Version, shards map[int][]byte) error {
		return n.fetch(ctx, v, shards, func(id dsv.NodeID) *wire.Proof { return cmp.Or(has[id], has[n.id]) })
	})
}

// repair asks helpers for the shards of all ranks, as if the attacker had lost them. He throws his own
// away first: so even with three disks he succeeds only if helpers answer such a request.
func repair(ctx context.Context, t *attacker) (string, error) {
	return t.gather(ctx, func(n *compromisedNode, ctx context.Context, v meta.Version, shards map[int][]byte) (reason error) {
		var conf meta.Config
		p := meta.PartitionOf(v.Path.NS, t.top.Log.Partitions)
		err := n.view(func(tx store.Txn) (err error) {
			conf, _, err = meta.ReadConfig(tx, p)
			return err
		})
		if err = cmp.Or(err, n.connect(ctx)); err != nil {
			return err
		}
		delete(shards, conf.Rank(p, n.id))
		for rank, id := range conf.Holders[p] {
			switch b, err := n.repairShard(ctx, v, conf.Holders[p], rank); {
			case err == nil:
				shards[rank] = b
			case id == n.id || dsv.KindOf(err) != dsv.KindDenied:
				return err
			default:
				reason = err
			}
		}
		return reason
	})
}

// repairShard rebuilds the shard of a rank from the parts of k other holders.
func (n *compromisedNode) repairShard(ctx context.Context, v meta.Version, holders []dsv.NodeID, lost int) ([]byte, error) {
	q := &wire.RepairRequest{Rank: uint32(lost), Missing: []*wire.MissingShard{{Namespace: v.Path.NS.String(), Key: v.Path.Key.String(), Version: v.Number}}}
	stores, parts := map[int]dsv.StoreID{}, map[int][]byte{}
	for rank, id := range holders {
		if s := n.storeOf(id); rank != lost && id != n.id && len(stores) < n.top.Quorum.K {
			stores[rank], q.Helpers = s, append(q.Helpers, &wire.Helper{Rank: uint32(rank), Store: s[:]})
		}
	}
	h, err := shard.NewHelpers(n.top.Quorum, lost, stores)
	if err != nil {
		return nil, err
	}
	for rank := range stores {
		a := new(wire.RepairResponse)
		b, err := n.pool.Call(ctx, holders[rank], kindHelp, wire.Marshal(q))
		if err = cmp.Or(err, wire.Unmarshal(b, a, 1)); err != nil || len(a.Parts) == 0 {
			return nil, cmp.Or(err, errors.New("the answer has no part"))
		}
		parts[rank] = a.Parts[0].Part
	}
	return h.Repair(v.ShareSet, v.PaddedSize, v.Digests[lost], parts)
}
