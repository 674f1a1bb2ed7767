package replica_test

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The audit after an unclean close finds what is missing, damaged, or not what
// the log says.
func TestScrub(t *testing.T) {
	bubble(t, core.Options{Partitions: 3}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		hs := map[string]*core.ManualTxn{}
		for _, ns := range []string{"a", "b", "c", "d"} {
			for _, key := range []string{"GONE", "FLIPPED", "SWAPPED", "OTHER", "GOOD"} {
				h := c.Begin(ns, create(key, ns+key))
				n.Applied(h.Tx.Partition, h.PrepareAndCommit())
				hs[ns+key] = h
			}
		}
		quiet(t, n, 20, 0)
		row := func(tx store.Txn, set dsv.ShareSet) []byte {
			b, err := tx.Get(shardKey(set))
			c.Must(err)
			return b
		}
		n.Crash()
		change(c, n, func(tx store.Txn) error {
			for ns := range strings.SplitSeq("a b c d", " ") {
				_, err := tx.Delete(shardKey(hs[ns+"GONE"].Set(0)))
				c.Must(err)
				b := row(tx, hs[ns+"FLIPPED"].Set(0))
				b[len(b)/2] ^= 4
				c.Must(tx.Put(shardKey(hs[ns+"FLIPPED"].Set(0)), b))
				x, y := row(tx, hs[ns+"SWAPPED"].Set(0)), row(tx, hs[ns+"OTHER"].Set(0))
				c.Must(tx.Put(shardKey(hs[ns+"SWAPPED"].Set(0)), y))
				c.Must(tx.Put(shardKey(hs[ns+"OTHER"].Set(0)), x))
			}
			return nil
		})
		n.Start()
		n.Ready()
		n.Rep.AwaitScrub()
		reasons := map[string]state.ShardState{}
		for p := range 3 {
			missingShards, _, err := n.Rep.Repairs.Missing(dsv.Partition(p), nil, 100)
			c.Must(err)
			for _, h := range missingShards {
				reasons[h.Path.NS.String()+h.Path.Key.String()] = h.State
			}
		}
		if len(reasons) != 16 {
			t.Errorf("%d missing shards, want 16: %v", len(reasons), reasons)
		}
		for ns := range strings.SplitSeq("a b c d", " ") {
			want := map[string]state.ShardState{"GONE": state.ShardMissing, "FLIPPED": state.ShardDamaged, "SWAPPED": state.ShardDamaged, "OTHER": state.ShardDamaged}
			for key, why := range want {
				if reasons[ns+key] != why {
					t.Errorf("%s:%s: reason %d, want %d", ns, key, reasons[ns+key], why)
				}
			}
			if a, err := hs[ns+"SWAPPED"].Fetch(0, 0); err != nil || a.State != state.ShardDamaged || a.Shard != nil {
				t.Errorf("a row moved between share sets: %+v, %v", a, err)
			}
		}
		if got := n.Rep.Inspector.Stats().Missing; got != 16 {
			t.Errorf("%d missing shards counted", got)
		}
	})
}

// A shard of a destroyed version that came back, with an old disk perhaps, goes again.
func TestScrubRemovesDestroyed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"), create("L", "v"))
		h.PrepareAndCommit()
		n.Applied(0, c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", Versions: []uint64{1}}).PrepareAndCommit())
		n.Crash()
		spoil(c, n, h.Set(0))
		n.Start()
		n.Ready()
		n.Rep.AwaitScrub()
		quiet(t, n, 1, 0)
		n.View(func(tx store.Txn) error {
			if _, err := tx.Get(shardKey(h.Set(0))); err == nil {
				t.Error("it is still there")
			}
			return nil
		})
	})
}

// The shard of a version that nobody knows stays for 30 days, and only then goes. One whose version
// is known again stays for good.
func TestScrubKeepsOrphansForAWhile(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		live := c.Begin("app", create("K", "v"))
		n.Applied(0, live.PrepareAndCommit())
		stray := c.BeginAt("app", -time.Minute.Microseconds(), create("K", "v")).Set(0)
		change(c, n, func(tx store.Txn) error { return tx.Put(shardKey(stray), []byte("x")) })
		mark := func(s dsv.ShareSet) []byte { return s.AppendBinary([]byte("ra")) }
		left := func() (shards int) {
			n.View(func(tx store.Txn) (err error) {
				shards, err = tx.Count([]byte("rs"))
				return err
			})
			return shards
		}
		n.Rep.Scrub(context.Background())
		for i, days := range []int{29, 31} {
			since := binary.BigEndian.AppendUint64(nil, uint64(time.Now().AddDate(0, 0, -days).UnixMicro()))
			change(c, n, func(tx store.Txn) error {
				if _, err := tx.Get(mark(stray)); err != nil {
					t.Errorf("not noted: %v", err)
				}
				return errors.Join(tx.Put(mark(stray), since), tx.Put(mark(live.Set(0)), since))
			})
			n.Rep.Scrub(context.Background())
			if got := left(); got != 2-i {
				t.Errorf("after %d days: %d shards", days, got)
			}
		}
	})
}

// A change of the version while the scrub notes a missing shard must not lose that note.
func TestScrubBesideUpdates(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		const keys = 26
		var hs []*core.ManualTxn
		for i := range keys {
			h := c.Begin("app", create("K"+string(rune('A'+i)), "v"))
			h.PrepareAndCommit()
			hs = append(hs, h)
		}
		n.Applied(0, c.AppendBarrier(0))
		change(c, n, func(tx store.Txn) error {
			for _, h := range hs {
				if _, err := tx.Delete(shardKey(h.Set(0))); err != nil {
					return err
				}
			}
			return nil
		})
		done := make(chan error, keys)
		for i := range hs {
			u := c.Begin("app", update("K"+string(rune('A'+i)), "w"))
			u.PrepareAt(0, 1, 2, 3, 4)
			go func() {
				path := core.Path("app", "K"+string(rune('A'+i)))
				done <- n.Rep.Repairs.NoteMissing(context.Background(), state.ShardRef{Path: path, Version: 1})
			}()
			n.Applied(0, u.Commit())
		}
		for range keys {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if got := n.Rep.Inspector.Stats().Missing; got != keys {
			t.Errorf("%d missing shards, want %d", got, keys)
		}
	})
}

// A shard that is asked for and is not there is noted as missing, without a restart; one that is there does not,
// whoever says so.
func TestFetchFindsMissingShards(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		a, b, good := c.Begin("app", create("A", "v")), c.Begin("app", create("B", "v")), c.Begin("app", create("GOOD", "v"))
		for _, h := range []*core.ManualTxn{a, b, good} {
			n.Applied(0, h.PrepareAndCommit())
		}
		change(c, n, func(tx store.Txn) error {
			_, err := tx.Delete(shardKey(a.Set(0)))
			c.Must(err)
			return tx.Put(shardKey(b.Set(0)), []byte("rubbish"))
		})
		c.Must(n.Rep.Repairs.NoteMissing(context.Background(), state.ShardRef{Path: core.Path("app", "GOOD"), Version: 1}))
		if got := n.Rep.Inspector.Stats().Missing; got != 0 {
			t.Errorf("%d missing shards of a good shard", got)
		}
		for range 3 {
			for _, h := range []*core.ManualTxn{a, b, good} {
				if _, err := h.Fetch(0, 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		// What was never this node's is not missing.
		_, err := n.Rep.Shards.Fetch(context.Background(), replica.FetchRequest{Path: core.Path("app", "A"), Set: c.Begin("app", create("A", "v")).Set(0)})
		c.Must(err)
		c.Eventually(time.Second, func() error {
			if st := n.Rep.Inspector.Stats(); st.Missing != 2 || st.Damaged != 1 {
				return errors.New("not two missing shards, one of them damaged")
			}
			return nil
		})
		missingShards, _, _ := n.Rep.Repairs.Missing(0, nil, 10)
		states := map[dsv.ShareSet]state.ShardState{} // missing shards come in the order of their share sets, which is random here
		for _, h := range missingShards {
			states[h.Set] = h.State
		}
		if len(missingShards) != 2 || states[a.Set(0)] != state.ShardMissing || states[b.Set(0)] != state.ShardDamaged {
			t.Errorf("%+v", missingShards)
		}
		page, next, err := n.Rep.Repairs.Missing(0, nil, 1)
		if err != nil || len(page) != 1 || next == nil {
			t.Fatalf("a page of one: %v, %v", page, err)
		}
		if rest, next, err := n.Rep.Repairs.Missing(0, next, 1); err != nil || len(rest) != 1 || next != nil || rest[0].Path == page[0].Path {
			t.Errorf("the next page: %v, %v", rest, err)
		}
	})
}

// However often a reader asks for a shard that is known to be lost, another one that he finds is noted.
func TestFetchingAMissingShardAgain(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		known, other := c.Begin("app", create("A", "v")), c.Begin("app", create("B", "v"))
		known.PrepareAndCommit()
		n.Applied(0, other.PrepareAndCommit())
		change(c, n, func(tx store.Txn) error {
			_, err1 := tx.Delete(shardKey(known.Set(0)))
			_, err2 := tx.Delete(shardKey(other.Set(0)))
			return errors.Join(err1, err2)
		})
		c.Must(n.Rep.Repairs.NoteMissing(context.Background(), state.ShardRef{Path: core.Path("app", "A"), Version: 1}))
		busy, err := n.Store.Begin(context.Background(), store.ReadWriteReserve)
		c.Must(err)
		for range 300 {
			_, err := known.Fetch(0, 0)
			c.Must(err)
		}
		_, err = other.Fetch(0, 0)
		c.Must(errors.Join(err, busy.Abort()))
		time.Sleep(time.Second)
		if got := n.Rep.Inspector.Stats().Missing; got != 2 {
			t.Errorf("%d missing shards", got)
		}
	})
}

// To find the version of a missing shard nobody walks over all others.
func TestDoubtReadsFewRows(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"))
		h.PrepareAndCommit()
		for range 50 {
			h = c.Begin("app", update("K", "v"))
			n.Applied(0, h.PrepareAndCommit())
		}
		s := hook(n)
		change(c, n, func(tx store.Txn) error {
			_, err := tx.Delete(shardKey(h.Set(0)))
			return err
		})
		before := s.scanned.Load()
		a, err := n.Rep.Shards.Fetch(context.Background(), replica.FetchRequest{Path: core.Path("app", "K"), Set: h.Set(0), Version: 51})
		if err != nil || a.State != state.ShardMissing {
			t.Fatalf("%+v, %v", a, err)
		}
		c.Eventually(time.Second, func() error {
			if got := n.Rep.Inspector.Stats().Missing; got != 1 {
				return errors.New("no missing shard")
			}
			return nil
		})
		if rows := s.scanned.Load() - before; rows > 10 {
			t.Errorf("%d rows scanned", rows)
		}
	})
}
