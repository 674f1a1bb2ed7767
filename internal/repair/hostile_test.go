package repair_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The mask key of one store gives no common secret with anybody, so all helpers beside it refuse.
// That is not taken for their fault: the shard is repaired without that store.
func TestHelperWithoutSecret(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		n := c.Nodes[asked(c, 2)[1]]
		c.Nodes[0].Applied(0, c.Append(0, &metapb.Record{Body: &metapb.Record_Join{Join: joinWithout(c, n)}}))
		lose(c, versionSet(c, "K", 1), 0)
		c.Must(c.Nodes[0].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
		all(t, c, 1)
	})
}

// joinWithout is a JOIN of the store that a node has, with a mask key of zeros.
func joinWithout(c *core.Cluster, n *core.Node) *metapb.Join {
	var number uint64
	n.View(func(tx store.Txn) error {
		stores, err := meta.Stores(tx, 0)
		number = stores[n.ID].Number + 1
		return err
	})
	member, s, mask := ed25519.NewKeyFromSeed(n.Config().MemberKey.Reveal()), n.Keys(), make([]byte, 32)
	fields := [][]byte{{0, 0}, []byte(n.ID), binary.BigEndian.AppendUint64(nil, number), s.ID[:], mask}
	sign := func(key ed25519.PrivateKey) []byte {
		return proof.Sign(key, proof.Join, c.Config().ClusterID, fields...)
	}
	return &metapb.Join{Node: string(n.ID), Number: number, StoreId: s.ID[:], MaskKey: mask, Signature: sign(s.Sign), MemberSignature: sign(member), FormerSignature: sign(s.Sign)}
}

// The shards of one version claim to be of another split than the cluster makes. No holder takes them, for
// it could not help others with the shards of that version, nor with those that are asked for beside it.
func TestShardsOfAnotherSplit(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		h := c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "A", Value: "v"})
		h.Alter(0, func(_ int, b []byte) { b[1+dsv.ShareSetSize+2]++ }) // n
		stored := 0
		for i := range c.Nodes {
			if h.TryPrepareAt(i) == nil {
				stored++
			}
		}
		if stored > 0 {
			t.Errorf("%d holders took them", stored)
			h.Commit()
		}
		settle(c)
		lose(c, versionSet(c, "K", 1), 0)
		c.Must(c.Nodes[0].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
		if stored > 0 {
			lose(c, versionSet(c, "A", 1), 0)
			c.Must(c.Nodes[0].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("A"), Version: 1}))
		}
		all(t, c, 1)
	})
}

// Whoever may write can leave one node with missing shards for good, by sending it shards that belong to no value. The
// node names each such version, and has all its shards again once those are destroyed.
func TestShardsThatStayMissing(t *testing.T) {
	var log bytes.Buffer
	bubble(t, core.Options{Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		victim, keys := c.Nodes[4], []string{"A", "B"}
		for _, key := range keys {
			h := c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: key, Value: "v"})
			h.Alter(0, func(rank int, b []byte) {
				if rank == victim.Rank(h.NS) {
					b[len(b)-1] ^= 1
				}
			})
			h.PrepareAt(0, 1, 2, 3).Commit()
		}
		settle(c)
		time.Sleep(time.Minute)
		if victim.Rep.Freshness.InSync() {
			t.Error("the node has all its shards")
		}
		victim.Stop()
		victim.Start()
		time.Sleep(20 * time.Second)
		tried := victim.Repair.Failed.Load() // its first try may come before it reaches all others
		time.Sleep(time.Minute)
		if later := victim.Repair.Failed.Load(); tried < 2 || later != tried {
			t.Errorf("after a restart it tries %d times, and a minute later has tried %d times", tried, later)
		}
		for _, key := range keys {
			_, err := c.Nodes[0].Gateway.Secrets.Write(ctx, c.Nodes[0].Session(), path(key).NS, dsv.Op{Kind: dsv.OpDestroy, Key: path(key).Key, Versions: []uint64{1}}, gateway.Meta{})
			c.Must(err)
		}
		time.Sleep(time.Second)
		if !victim.Rep.Freshness.InSync() {
			t.Error("it still lacks some")
		}
	})
	for _, name := range []string{"app:A", "app:B"} {
		if strings.Count(log.String(), "secret="+name+" version=1") != 2 {
			t.Errorf("%s is not named once in each life of the node:\n%s", name, log.String())
		}
	}
}

// One helper gives a wrong part, and then says that it has no shard. Three honest holders have good ones.
func TestHelperLiesThenLacks(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		var calls atomic.Int64
		c.Nodes[asked(c, 3)[2]].AlterResponse.Set(func(kind byte, answer []byte) []byte {
			m := new(wire.RepairResponse)
			if kind != 5 || proto.Unmarshal(answer, m) != nil {
				return answer
			}
			first := calls.Add(1)%2 == 1
			for _, p := range m.Parts {
				if first {
					p.Part[len(p.Part)-1] ^= 1
				} else {
					p.State, p.Part = uint32(state.ShardMissing), nil
				}
			}
			return wire.Marshal(m)
		})
		n := c.Nodes[0]
		lose(c, versionSet(c, "K", 1), 0)
		c.Must(n.Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: 1}))
		time.Sleep(time.Minute)
		if h := n.Rep.Inspector.Stats().Missing; h > 0 {
			t.Errorf("%d missing shards; the liar was asked %d times", h, calls.Load())
		}
	})
}
