package recovery_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node gives the snapshot for a rebuilt log. With keys of its own in another's store it could take the masks off the
// parts of shards, or sign in that one's name.
func TestForeignKeysInASnapshot(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		liar := c.Nodes[3].Keys()
		for name, change := range map[string]func(*metapb.StoreEntry){
			"nothing":  func(*metapb.StoreEntry) {},
			"mask key": func(s *metapb.StoreEntry) { s.MaskKey = liar.Mask.PublicKey().Bytes() },
			"store id": func(s *metapb.StoreEntry) { s.StoreId = liar.ID[:] },
		} {
			c.Nodes[0].View(func(tx store.Txn) (err error) {
				row, stores := &metapb.Row{Key: append(meta.Prefix(0), 'j')}, new(metapb.StoresRow)
				row.Value, _ = tx.Get(row.Key)
				c.Must(proto.Unmarshal(row.Value, stores))
				change(stores.Stores[0])
				row.Value, _ = proto.Marshal(stores)
				configs, err := control.Configs(tx)
				if _, err := state.ValidateChunk(0, &metapb.Chunk{Rows: []*metapb.Row{row}}, configs, c.Config(), c.Config().Generation+1); (err == nil) != (name == "nothing") {
					t.Errorf("%s is changed: %v", name, err)
				}
				return err
			})
		}
	})
}

// The operator gives a compromised node a new key. Its store counts no more, and the others go on.
func TestNewKeyRetiresTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		compromised, binding := c.Nodes[4].Rep, make([]byte, 32)
		next, fresh := c.Config(), core.NewStore().ID
		next.MemberKeys = append(next.MemberKeys[:4:4], fresh[:])
		c.ActivateConfig(next, commitlog.Control, 0)
		time.Sleep(time.Second)
		if err := c.Nodes[0].Rep.Identity.Admit("n5", binding, compromised.Identity.Hello(binding).Stores); err == nil || compromised.Lifecycle.Err() == nil {
			t.Errorf("the store is let in (%v), or its node goes on (%v)", err, compromised.Lifecycle.Err())
		}
		write(c, "K", "v", c.Nodes[:4]...)
	})
}

// Two nodes install the snapshots of a rebuilt log while a third is off. They keep their directories, so nobody has to
// wait for the third.
func TestRebuildWithOneOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Repair: true})
		write(c, "K", "old", c.Nodes...)
		for _, i := range []int{4, 1, 2} {
			c.Nodes[i].Stop()
		}
		c.AppendBarrier(0)
		time.Sleep(time.Second)
		for _, n := range c.Nodes {
			n.Stop()
		}
		begin(c, 0).fill(c, c.Nodes[0].Store)
		for _, n := range c.Nodes[:4] {
			follow(c, n)
			n.Start()
		}
		c.Eventually(time.Minute, func() error {
			if err := c.Nodes[0].Rep.Health.Check(health.DelaysStart); err != nil {
				return err
			}
			_, err := c.Nodes[0].Put(core.Path("app", "K"), "new")
			return err
		})
	})
}

// One small question must not make a helper fill its memory.
func TestHelpHasALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		write(c, "K", strings.Repeat("x", dsv.MaxValue), c.Nodes...)
		time.Sleep(time.Second)
		q := replica.RepairRequest{Rank: 4, Stores: map[int]dsv.StoreID{}}
		for i, n := range c.Nodes[:3] {
			q.Stores[i] = n.Rep.Identity.ID()
		}
		for range peer.MaxMissingShards {
			q.Missing = append(q.Missing, state.ShardRef{Path: core.Path("app", "K"), Version: 1})
		}
		parts, err := c.Nodes[0].Holder.HelpRepair(ctx, "n5", q)
		size := 0
		for _, p := range parts {
			size += len(p.GetPart())
		}
		if err != nil || size == 0 || size > 2*replica.MaxRepairBytes {
			t.Errorf("an answer of %d bytes, %v", size, err)
		}
	})
}

// A learner finds too few helpers while two disks are filled. It tries again soon, not a day later.
func TestLearnerTriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 6, NonMembers: 1})
		write(c, "K", "v", c.Nodes[:5]...)
		time.Sleep(time.Second)
		for _, n := range c.Nodes[3:5] {
			n.Wipe()
			n.Start()
			n.Ready()
		}
		learner := c.Nodes[5]
		next, _, err := c.ConfigWithMember(learner).AssignLearners("n1", learner.ID)
		c.Must(err)
		c.ActivateConfig(next, commitlog.Control, 0)
		learner.Start()
		learner.Ready()
		learner.Repair.Start()
		time.Sleep(5 * time.Second)
		c.Nodes[3].Repair.Start()
		c.Nodes[4].Repair.Start()
		time.Sleep(20 * time.Second)
		if h, _, _ := learner.Rep.Repairs.Missing(0, nil, 9); len(h) > 0 {
			t.Errorf("others whole %v %v; the learner tries in %v", c.Nodes[3].Rep.Freshness.InSync(), c.Nodes[4].Rep.Freshness.InSync(), time.Until(h[0].Due))
		}
	})
}

// A snapshot has a store that its member's current key has not signed. The store is retired where the rebuilt log
// begins.
func TestForgedStoreIsRetiredByTheNewLog(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		for _, n := range c.Nodes {
			n.Stop()
		}
		tx, err := c.Nodes[0].Store.Begin(ctx, store.ReadWrite)
		c.Must(err)
		defer func() { _ = tx.Abort() }()
		key, row := append(meta.Prefix(0), 'j'), new(metapb.StoresRow)
		b, _ := tx.Get(key)
		c.Must(proto.Unmarshal(b, row))
		row.Stores[3].MaskKey = row.Stores[0].MaskKey
		b, _ = proto.Marshal(row)
		c.Must(tx.Put(key, b))
		next := c.Config()
		next.Generation, next.Starts = 1, []meta.LogStart{{Next: 1}, {Next: 1}}
		pb, err := next.Sign(c.Operator, c.Config())
		c.Must(err)
		_, err = meta.NewApplier(tx).Apply(meta.Input{Offset: dsv.LogPlaces, Record: &metapb.Record{Body: &metapb.Record_Config{Config: pb}}})
		c.Must(err)
		if stores, err := meta.Stores(tx, 0); err != nil || !stores["n4"].Retired || stores["n1"].Retired {
			t.Errorf("%+v, %v", stores, err)
		}
	})
}

// A node that is cut off from Kafka gives no backup that looks fresh. If Kafka is away for all, it gives one.
func TestNoStaleBackup(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		backup := func(n *core.Node) error {
			s := recovery.Source{Store: n.Store, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, IsCurrent: n.Rep.Freshness.Current}, Host: core.Follows(true),
				ClusterID: c.Config().ClusterID, Backup: recovery.Backup{Node: n.ID, Member: n.Config().MemberKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
			var b bytes.Buffer
			c.Must(s.SendBackup(&b))
			_, err := recovery.NewReader(&b)
			return err
		}
		c.NoPulls.Store(true)
		c.CutLog(0)
		write(c, "K", "v", c.Nodes[1:]...)
		time.Sleep(time.Minute)
		for i := range c.Nodes {
			c.CutLog(i)
		}
		c.ExchangeInfo(15)
		if stale, good := backup(c.Nodes[0]), backup(c.Nodes[1]); stale == nil || good != nil {
			t.Errorf("the node that lags says %v, and another one %v", stale, good)
		}
	})
}
