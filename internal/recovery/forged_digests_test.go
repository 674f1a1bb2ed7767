package recovery_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// steer has n5 give, as a helper, the part with which the asker gets the shard want(version, rank). It needs to know the
// shards of the other helpers, which want tells too.
func steer(c *core.Cluster, want func(version uint64, rank int) []byte) {
	liar, q, turn := c.Nodes[4], c.Config().Q, make(chan struct{}, 1)
	var asked atomic.Pointer[wire.RepairRequest]
	liar.OnRequest.Set(func(kind byte, request []byte) {
		if m := new(wire.RepairRequest); kind == 5 && proto.Unmarshal(request, m) == nil {
			turn <- struct{}{}
			time.AfterFunc(time.Millisecond, func() { <-turn })
			asked.Store(m)
		}
	})
	var err error
	masks := map[int][]byte{}
	for rank, n := range c.Nodes[:4] {
		masks[rank], err = liar.Keys().Mask.ECDH(n.Keys().Mask.PublicKey())
		c.Must(err)
	}
	part := func(m *wire.RepairRequest, version uint64) *wire.Part {
		stores, ranks := map[int]dsv.StoreID{}, []int{int(m.Rank)}
		for _, h := range m.Helpers {
			if stores[int(h.Rank)] = dsv.StoreID(h.Store); h.Rank != 4 {
				ranks = append(ranks, int(h.Rank))
			}
		}
		if version == 1 && m.Rank >= 2 {
			return new(wire.Part)
		}
		var own shard.Shard
		var shares [][]byte
		rows := make([][]byte, q.N)
		for _, rank := range ranks {
			if own, err = shard.Parse(want(version, rank)); err != nil {
				return new(wire.Part)
			}
			rows[rank], shares = own.Fragment, append(shares, append(slices.Clone(own.KeyShare), byte(rank+1)))
		}
		c.Must(faults.FillFragments(q, rows))
		share, err := shard.KeyShareAt(shares, 5)
		c.Must(err)
		own.Rank, own.KeyShare, own.Fragment = 4, share[:32], rows[4]
		h, err := shard.NewHelpers(q, int(m.Rank), stores)
		c.Must(err)
		b, err := h.Part(own, masks)
		c.Must(err)
		return &wire.Part{State: uint32(state.ShardGood), Part: b}
	}
	liar.AlterResponse.Set(func(kind byte, answer []byte) []byte {
		if kind != 5 {
			return answer
		}
		m, parts := asked.Load(), new(wire.RepairResponse)
		for _, l := range m.Missing {
			parts.Parts = append(parts.Parts, part(m, l.Version))
		}
		return wire.Marshal(parts)
	})
}

// n5 has no token, but knows the shards of a value that was once read through it. Its snapshot has two versions with
// that share set: one with the digests of a made-up value for n1 and n2, and one with them for all. So n1 and n2 take
// their shards for damaged, and n5 helps them to others. Then these two help n3 and n4.
func TestRepairForgesNoValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Repair: true})
		path := core.Path("app", "K")
		h := c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: "K", Value: "old"})
		h.PrepareAndCommit()
		time.Sleep(time.Second)
		write(c, "K", "true", c.Nodes...)
		time.Sleep(time.Second)
		made, err := shard.Seal(c.Config().Q, shard.Binding{ClusterID: c.Config().ClusterID, Path: path, Set: h.Set(0)}, dsv.SecretOf([]byte("made up")))
		c.Must(err)
		want := func(version uint64, rank int) []byte {
			if version == 1 && rank >= 2 {
				return h.Shard(0, rank)
			}
			return made.Shards[rank]
		}
		st := copyOf(c, c.Nodes[4])
		for _, version := range []uint64{1, 2} {
			row := new(metapb.VersionRow)
			forge(c, st, 0, binary.BigEndian.AppendUint64(fmt.Appendf(meta.Prefix(0), "v%s\x00K\x00", path.NS), version), row, func() {
				row.ShareSet = h.Set(0).Bytes()
				for rank := range row.Digests {
					sum := shard.Digest(want(version, rank))
					row.Digests[rank] = sum[:]
				}
			})
		}
		rebuildFrom(c, st, c.Nodes...)
		steer(c, want)
		for _, n := range c.Nodes[:4] {
			n.Stop() // a start, or a day, has a node ask again
			n.Start()
			n.Ready()
			time.Sleep(5 * time.Second)
			if f, err := n.Gateway.Secrets.Get(ctx, n.Session(), path, dsv.ReadOptions{}); err == nil {
				t.Fatalf("%s reads %q", n.ID, f.Value.Reveal())
			}
			a, err := n.Rep.Shards.Fetch(ctx, replica.FetchRequest{Path: path, Set: h.Set(0), Version: 1, ShardOnly: true})
			if c.Must(err); !slices.Equal(a.Shard, h.Shard(0, n.Rank(path.NS))) {
				t.Errorf("%s has another shard than it has acknowledged", n.ID)
			}
		}
	})
}

// Holders believe the digests of the present log more than their own shards. So no snapshot may pass a version off as
// such.
func TestNoVersionOfTheNewLogInASnapshot(t *testing.T) {
	key := binary.BigEndian.AppendUint64(append(meta.Prefix(0), "vapp\x00K\x00"...), 1)
	for _, at := range []int64{dsv.LogPlaces - 1, dsv.LogPlaces} {
		value, _ := proto.Marshal(&metapb.VersionRow{ShareSet: dsv.ShareSet{}.Bytes(), CommittedOffset: at})
		if err := meta.ValidateRow(0, &metapb.Row{Key: key, Value: value}, nil, meta.Config{}, 1); (err == nil) != (at < dsv.LogPlaces) {
			t.Errorf("written at %d: %v", at, err)
		}
	}
}
