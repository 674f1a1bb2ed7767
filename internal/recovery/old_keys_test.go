package recovery_test

import (
	"crypto/ed25519"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// unmask has n5 ask n1 and n4 for help beside n2 and n3, for which it claims to have the stores fake. It fails
// the test if n5 gets a key share of theirs.
func unmask(c *core.Cluster, path dsv.Path, fake [2]proof.Store) {
	c.T.Helper()
	liar, shards := c.Nodes[4], map[int][]byte{}
	var v meta.Version
	liar.View(func(tx store.Txn) (err error) {
		v, _, err = meta.Newest(tx, 0, path)
		return err
	})
	for range 500 {
		for _, rank := range []int{0, 3, 4} {
			n := c.Nodes[rank]
			has, err := n.Rep.Shards.Fetch(ctx, replica.FetchRequest{Path: path, Set: v.ShareSet, Version: v.Number, ShardOnly: true})
			c.Must(err)
			if n == liar {
				shards[rank] = has.Shard
				continue
			}
			q := replica.RepairRequest{Rank: 4, Stores: map[int]dsv.StoreID{rank: liar.Rep.Partitions.StoreOf(0, n.ID).ID, 1: fake[0].ID, 2: fake[1].ID}, Missing: []state.ShardRef{{Path: path, Version: 1}}}
			parts, err := liar.Peers.FetchRepairParts(ctx, n.ID, q)
			if err != nil || state.ShardState(parts[0].GetState()) != state.ShardGood {
				continue
			}
			stores, secrets := map[dsv.NodeID]meta.Store{}, map[int][]byte{}
			liar.View(func(tx store.Txn) (err error) {
				stores, err = meta.Stores(tx, 0)
				return err
			})
			mask := stores[n.ID].Mask
			public, err := fake[0].Mask.Curve().NewPublicKey(mask[:])
			c.Must(err)
			for i, s := range fake {
				secrets[i+1], _ = s.Mask.ECDH(public)
			}
			h, err := shard.NewHelpers(c.Config().Q, q.Rank, q.Stores)
			c.Must(err)
			s, err := shard.Parse(has.Shard)
			c.Must(err)
			if open, _ := h.Part(s, secrets); slices.Equal(open, parts[0].GetPart()) { // so n5 can take the masks off
				shards[rank] = has.Shard
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	if len(shards) > 1 {
		value, err := inspect.Combine(c.Config().Q, shard.Binding{ClusterID: c.Config().ClusterID, Path: path, Set: v.ShareSet}, v.Digests, shards)
		c.T.Errorf("n5 has %d shards, and reads %q (%v)", len(shards), value.Reveal(), err)
	}
}

// n5 knows the keys that n2 and n3 had before they got new ones. It signs stores of its own for them, in a snapshot
// that skips the CONFIGs of the new log, which would retire these.
func TestReplacedKeysInASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		path, fake, next := core.Path("app", "K"), [2]proof.Store{core.NewStore(), core.NewStore()}, c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		fresh := [2]proof.Store{core.NewStore(), core.NewStore()}
		for i, s := range fresh {
			c.Nodes[i+1].Stop()
			next.MemberKeys[i+1] = s.ID[:]
		}
		c.ActivateConfig(next, commitlog.Control, 0)
		for i, s := range fresh {
			c.Nodes[i+1].Key = s.Sign
			c.Nodes[i+1].Start()
		}
		c.Eventually(time.Minute, func() error {
			_, err := c.Nodes[0].Put(path, "written under the new keys")
			return err
		})
		time.Sleep(time.Second)
		st, row, head := copyOf(c, c.Nodes[4]), new(metapb.StoresRow), new(metapb.HeadRow)
		forge(c, st, 0, append(meta.Prefix(0), 'j'), row, func() {
			for i, f := range fake {
				c.Nodes[i+1].Key = nil
				s, old := row.Stores[i+1], ed25519.NewKeyFromSeed(c.Nodes[i+1].Config().MemberKey.Reveal())
				s.StoreId, s.MaskKey = f.ID[:], f.Mask.PublicKey().Bytes()
				s.MemberSignature = proof.Sign(old, proof.Join, next.ClusterID, []byte{0, 0}, []byte(s.Node), binary.BigEndian.AppendUint64(nil, s.Number), s.StoreId, s.MaskKey)
				c.Nodes[i+1].Key = fresh[i].Sign
			}
		})
		forge(c, st, 0, append(meta.Prefix(0), 'h'), head, func() { head.Offset, head.LastAppendUs = dsv.LogPlaces+2, 0 })
		if value, _ := proto.Marshal(head); meta.ValidateRow(0, &metapb.Row{Key: append(meta.Prefix(0), 'h'), Value: value}, nil, c.Config(), c.Config().Generation+1) == nil {
			t.Error("dsvctl would take a state that skips records")
		}
		c.Nodes[1].Stop()
		c.Nodes[2].Stop()
		startFrom(c, st, func(*commitlog.Log) {}, c.Nodes[0], c.Nodes[3], c.Nodes[4])
		unmask(c, path, fake)
	})
}

// n5 has a key of the operator that was replaced long ago. Its snapshot has the CONFIG from before that, and in the new
// log it is first with a CONFIG of its own, which gives n2 and n3 keys that it has.
func TestReplacedOperatorInASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		path, fake, first, compromised := core.Path("app", "K"), [2]proof.Store{core.NewStore(), core.NewStore()}, c.Config(), c.Operator
		next, fresh := first, core.NewStore()
		next.Operators = [][]byte{fresh.ID[:]}
		c.ActivateConfig(next, commitlog.Control, 0)
		c.Operator = fresh.Sign
		time.Sleep(time.Second)
		_, err := c.Nodes[0].Put(path, "written after the key was replaced")
		c.Must(err)
		time.Sleep(time.Second)
		st, row := copyOf(c, c.Nodes[4]), new(metapb.ConfigRow)
		forge(c, st, 0, append(meta.Prefix(0), 'c'), row, func() { row.Document = configs(c, st)[0].GetDocument() })
		own := first
		own.Generation, own.Starts, own.MemberKeys = 1, []meta.LogStart{{Next: 1}, {Next: 1}}, slices.Clone(first.MemberKeys)
		own.MemberKeys[1], own.MemberKeys[2] = fake[0].ID[:], fake[1].ID[:]
		pb, err := own.Sign(compromised, first)
		c.Must(err)
		c.Nodes[1].Stop()
		c.Nodes[2].Stop()
		startFrom(c, st, func(l *commitlog.Log) {
			c.AppendAs(l, 0, &metapb.Record{Body: &metapb.Record_Config{Config: pb}})
			for i, f := range fake {
				c.AppendAs(l, 0, &metapb.Record{Body: &metapb.Record_Join{Join: meta.NewJoin(first.ClusterID, 0, c.Nodes[i+1].ID, 1, f, f.Sign)}})
			}
		}, c.Nodes[0], c.Nodes[3], c.Nodes[4])
		unmask(c, path, fake)
	})
}
