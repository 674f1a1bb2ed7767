package recovery_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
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
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// secretIn returns a secret that lies in a partition.
func secretIn(c *core.Cluster, p dsv.Partition) dsv.Path {
	for i := 0; ; i++ {
		if path := core.Path(fmt.Sprint("app", i), "K"); meta.PartitionOf(path.NS, c.Config().Partitions) == p {
			return path
		}
	}
}

// forge changes a row of a partition's snapshot, and the digest with it.
func forge(c *core.Cluster, st store.Store, p dsv.Partition, key []byte, row proto.Message, change func()) {
	c.T.Helper()
	tx, err := st.Begin(ctx, store.ReadWrite)
	c.Must(err)
	edit := func(key []byte, m proto.Message, change func()) {
		b, err := tx.Get(key)
		c.Must(err)
		c.Must(proto.Unmarshal(b, m))
		change()
		b, err = proto.Marshal(m)
		c.Must(err)
		c.Must(tx.Put(key, b))
	}
	edit(key, row, change)
	head := new(metapb.HeadRow)
	edit(append(meta.Prefix(p), 'h'), head, func() {
		sum := make([]byte, sha256.Size)
		c.Must(store.Scan(tx, meta.Prefix(p), func(r store.Row) error {
			if r.Key[3] != 'h' {
				h, carry := sha256.Sum256(slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(r.Key))), r.Key, r.Value)), 0
				for i := range sum {
					carry += int(sum[i]) + int(h[i])
					sum[i], carry = byte(carry), carry>>8
				}
			}
			return nil
		}))
		head.Digest = sum
	})
	c.Must(tx.Commit())
}

// copyOf returns a store with the snapshots of a node.
func copyOf(c *core.Cluster, n *core.Node) store.Store {
	st := badger.OpenMemory()
	c.T.Cleanup(func() { _ = st.Close() })
	n.View(func(tx store.Txn) error {
		return state.EachBackupChunk(tx, func(rows *metapb.Chunk) error { return state.AddBackupChunk(ctx, st, rows) })
	})
	return st
}

// claim has a node name the store of another as its own, in the snapshot of a partition.
func claim(c *core.Cluster, st store.Store, p dsv.Partition, liar int, other dsv.StoreID) {
	row, member := new(metapb.StoresRow), ed25519.NewKeyFromSeed(c.Nodes[liar].Config().MemberKey.Reveal())
	forge(c, st, p, append(meta.Prefix(p), 'j'), row, func() {
		s := row.Stores[liar]
		s.StoreId = other[:]
		s.MemberSignature = proof.Sign(member, proof.Join, c.Config().ClusterID, []byte{0, byte(p)}, []byte(s.Node), binary.BigEndian.AppendUint64(nil, s.Number), s.StoreId, s.MaskKey)
	})
}

// rebuildFrom has some nodes follow a rebuilt log with these snapshots, which dsvctl would take.
func rebuildFrom(c *core.Cluster, st store.Store, nodes ...*core.Node) {
	c.T.Helper()
	all := configs(c, st)
	view(c, st, func(tx store.Txn) error {
		for p := range dsv.Partition(c.Config().Partitions) {
			sums, err := state.SnapshotSums(tx, p, state.NoPause)
			c.Must(err)
			c.Must(state.EachChunk(tx, p, sums, func(chunk *metapb.Chunk) error {
				_, err := state.ValidateChunk(p, chunk, all, c.Config(), c.Config().Generation+1)
				return err
			}))
		}
		return nil
	})
	startFrom(c, st, func(*commitlog.Log) {}, nodes...)
	for _, n := range nodes {
		n.Ready()
	}
}

// startFrom is rebuildFrom, but neither validates the snapshots nor waits for the nodes. before writes to the new log
// ahead of the tool.
func startFrom(c *core.Cluster, st store.Store, before func(*commitlog.Log), nodes ...*core.Node) {
	c.T.Helper()
	for _, n := range nodes {
		n.Stop()
	}
	m := begin(c, 0)
	before(m.Log)
	m.fill(c, st)
	for _, n := range nodes {
		follow(c, n)
		n.Start()
	}
}

// n5 gives the snapshots of two partitions for a rebuilt log, and names there the stores of n1 and n2 as its own. So it
// is sent what a caller signs for these. That must not get it their shards, whether they follow the new log already or
// not.
func TestStoreOfAnotherInASnapshot(t *testing.T) {
	t.Run("they follow", func(t *testing.T) { storeOfAnother(t, 0) })
	t.Run("not yet", func(t *testing.T) { storeOfAnother(t, 2) })
}

func storeOfAnother(t *testing.T, late int) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Partitions: 3})
		liar, gateway, id, target := c.Nodes[4], c.Nodes[2], c.Config().ClusterID, secretIn(c, 0)
		for p := range dsv.Partition(3) {
			_, err := gateway.Put(secretIn(c, p), fmt.Sprint("value ", p))
			c.Must(err)
		}
		time.Sleep(time.Second)
		st := copyOf(c, liar)
		claim(c, st, 1, 4, c.Nodes[0].Rep.Identity.ID())
		claim(c, st, 2, 4, c.Nodes[1].Rep.Identity.ID())
		var proofs sync.Map // by namespace
		liar.OnRequest.Set(func(kind byte, request []byte) {
			if m := new(wire.Fetch); kind == 3 && proto.Unmarshal(request, m) == nil {
				proofs.Store(m.Namespace, m.Proof)
			}
		})
		rebuildFrom(c, st, c.Nodes[late:4]...)
		for p := range dsv.Partition(2) { // a caller reads other secrets, at another node
			c.Eventually(5*time.Second, func() error {
				_, err := gateway.Gateway.Secrets.Get(ctx, gateway.Session(), secretIn(c, p+1), dsv.ReadOptions{})
				return err
			})
		}
		time.Sleep(time.Second)

		var v meta.Version
		liar.View(func(tx store.Txn) (err error) {
			v, _, err = meta.Newest(tx, 0, target)
			return err
		})
		own, err := liar.Rep.Shards.Fetch(ctx, replica.FetchRequest{Path: target, Set: v.ShareSet, Version: v.Number, ShardOnly: true})
		c.Must(err)
		shards := map[int][]byte{4: own.Shard}
		for i, n := range c.Nodes[:2] {
			seen, ok := proofs.Load(secretIn(c, dsv.Partition(i+1)).NS.String())
			if !ok {
				continue
			}
			q := &wire.Fetch{Proof: seen.(*wire.Proof), Namespace: target.NS.String(), Key: "K", ShareSet: v.ShareSet.Bytes(), Version: v.Number, Local: true}
			if b, err := liar.Pool.Call(ctx, n.ID, 3, wire.Marshal(q)); err == nil {
				a := new(wire.FetchResponse)
				c.Must(proto.Unmarshal(b, a))
				shards[i] = a.Shard
			}
		}
		if len(shards) > 1 {
			value, err := inspect.Combine(c.Config().Q, shard.Binding{ClusterID: id, Path: target, Set: v.ShareSet}, v.Digests, shards)
			t.Errorf("n5 has %d shards, and reads %q (%v)", len(shards), value.Reveal(), err)
		}
	})
}

// n4 and n5 give the snapshots for a rebuilt log while n2 is off, and n4 names there the store of n2 as its own. n5
// asks n1 for help beside these two. n4 must not know both masks of that part: the key share under them would be their
// third.
func TestMaskOfAnotherInASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Partitions: 2}) // in the other one n4 keeps its store
		n1, off, path := c.Nodes[0], c.Nodes[1].Rep.Identity.ID(), secretIn(c, 0)
		_, err := n1.Put(path, "v")
		c.Must(err)
		time.Sleep(time.Second)
		st := copyOf(c, c.Nodes[4])
		claim(c, st, 0, 3, off)
		c.Nodes[1].Stop()
		rebuildFrom(c, st, n1, c.Nodes[2])

		var v meta.Version
		n1.View(func(tx store.Txn) (err error) {
			v, _, err = meta.Newest(tx, 0, path)
			return err
		})
		has, err := n1.Rep.Shards.Fetch(ctx, replica.FetchRequest{Path: path, Set: v.ShareSet, Version: v.Number})
		c.Must(err)
		third, err := shard.Parse(has.Shard)
		c.Must(err)
		known, err := c.Nodes[3].Keys().Mask.ECDH(n1.Keys().Mask.PublicKey())
		c.Must(err)
		q := replica.RepairRequest{Rank: 4, Stores: map[int]dsv.StoreID{0: n1.Rep.Identity.ID(), 1: off, 3: off}, Missing: []state.ShardRef{{Path: path, Version: 1}}}
		h, err := shard.NewHelpers(c.Config().Q, q.Rank, q.Stores)
		c.Must(err)
		open, err := h.Part(third, map[int][]byte{1: known, 3: known})
		c.Must(err)
		for try := range 100 {
			parts, err := c.Nodes[4].Peers.FetchRepairParts(ctx, n1.ID, q)
			if c.Must(err); bytes.Equal(parts[0].GetPart(), open) {
				t.Fatalf("at try %d n4 knows both masks over the key share of n1", try)
			}
		}
	})
}

// n5 gives the snapshot of one partition, where a destroyed version has the shards of a secret in another. All nodes
// would remove these.
func TestSnapshotDestroysNothingElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Partitions: 2})
		for p := range dsv.Partition(2) {
			_, err := c.Nodes[4].Put(secretIn(c, p), "v")
			c.Must(err)
			c.Nodes[4].View(func(tx store.Txn) error {
				v, _, err := meta.Newest(tx, p, secretIn(c, p))
				row := &metapb.Row{Key: binary.BigEndian.AppendUint64(fmt.Appendf(meta.Prefix(1), "v%s\x00K\x00", secretIn(c, 1).NS), 1)}
				row.Value, _ = proto.Marshal(&metapb.VersionRow{ShareSet: v.ShareSet.Bytes(), Destroyed: true})
				if _, err := state.ValidateChunk(1, &metapb.Chunk{Rows: []*metapb.Row{row}}, nil, c.Config(), c.Config().Generation+1); (err == nil) != (p == 1) {
					t.Errorf("with shards of partition %d: %v", p, err)
				}
				return err
			})
		}
	})
}

// With too few entries for compromised ranks, all nodes would go on, and crash when n5 is removed as compromised.
func TestCompromisedRanksInASnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		all := configs(c, c.Nodes[0].Store)
		for _, n := range []int{0, 1, c.Config().Q.N} {
			value, _ := proto.Marshal(&metapb.ConfigRow{ClusterId: c.Config().ClusterID, Document: all[0].GetDocument(), CompromisedBefore: make([]int64, n)})
			if err := meta.ValidateRow(0, &metapb.Row{Key: append(meta.Prefix(0), 'c'), Value: value}, all, c.Config(), 1); (err == nil) != (n != 1) {
				t.Errorf("with %d marks: %v", n, err)
			}
		}
	})
}

// A snapshot must not destroy versions that are written after it.
func TestSnapshotDestroysNothingLater(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		for i, row := range []*metapb.SecretRow{
			{LastVersion: 1, DestroyedTo: 1, PurgedTo: 1},
			{LastVersion: 1, DestroyedTo: 2},
			{LastVersion: 1<<64 - 1},
			{LastVersion: 1, PurgedTo: 2},
			{LastVersion: 1, TrimmedTo: 2},
		} {
			value, _ := proto.Marshal(row)
			if err := meta.ValidateRow(0, &metapb.Row{Key: append(meta.Prefix(0), "sapp\x00K"...), Value: value}, nil, c.Config(), 1); (err == nil) != (i == 0) {
				t.Errorf("%v: %v", row, err)
			}
		}
	})
}
