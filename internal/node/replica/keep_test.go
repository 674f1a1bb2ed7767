package replica_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// trimming is a cluster whose puts set max_versions to limit. The tests look at its first node.
type trimming struct {
	*core.Cluster
	n     *core.Node
	limit uint32
}

func withTrimming(t *testing.T, f func(t *testing.T, c *trimming)) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		f(t, &trimming{Cluster: c, n: c.Nodes[0], limit: 1})
	})
}

// do commits operations, and returns their transaction and offset. Without prepareAt, all nodes prepare it.
func (c *trimming) do(ops []core.Op, prepareAt ...int) (*core.ManualTxn, int64) {
	for i := range ops {
		if ops[i].Kind == metapb.OpKind_PUT {
			ops[i].Options = &metapb.OpOptions{Metadata: &metapb.MetadataChange{MaxVersions: new(c.limit), MayDestroy: true}}
		}
	}
	h := c.Begin("app", ops...)
	var offset int64
	if prepareAt == nil {
		offset = h.PrepareAndCommit()
	} else {
		offset = h.PrepareAt(prepareAt...).Commit()
	}
	c.n.Applied(0, offset)
	if state := h.Status(0).State.String(); state != dsv.Committed {
		c.T.Fatalf("the transaction is %s", state)
	}
	return h, offset
}

func (c *trimming) put(prepareAt ...int) (*core.ManualTxn, int64) {
	return c.do([]core.Op{{Kind: metapb.OpKind_PUT, Key: "K", Value: "v"}}, prepareAt...)
}

// stored returns how many shards a backup would have.
func (c *trimming) stored() (n int) {
	c.n.View(func(tx store.Txn) (err error) {
		n, err = state.CountShards(tx)
		return err
	})
	return n
}

// want checks the shards in the store, and those of them that are not merely kept.
func (c *trimming) want(when string, stored int, counted int64) {
	c.T.Helper()
	if got, stats := c.stored(), c.n.Rep.Inspector.Stats(); got != stored || stats.Shards != counted || stats.Missing != 0 {
		c.T.Errorf("%s: %d shards, %d counted, %d missing; want %d, %d, 0",
			when, got, stats.Shards, stats.Missing, stored, counted)
	}
}

// covers reports for each offset whether a backup would have the shards of that state.
func (c *trimming) covers(offsets ...int64) (covered []bool) {
	c.n.View(func(tx store.Txn) error {
		coverage, err := state.CoverageOf(tx, 0)
		for _, offset := range offsets {
			covered = append(covered, coverage.Covers(offset))
		}
		return err
	})
	return covered
}

// served reports whether the node gives out a shard, under any of the version numbers that an asker may claim.
func (c *trimming) served(key string, set dsv.ShareSet) bool {
	for version := range uint64(8) {
		q := replica.FetchRequest{Path: core.Path("app", key), Set: set, Version: version}
		a, err := c.n.Rep.Shards.Fetch(c.T.Context(), q)
		c.Must(err)
		if a.Shard != nil {
			return true
		}
	}
	return false
}

func TestTrimmedShardIsKeptOnlyForBackups(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		old, before := c.put()
		current, _ := c.put()
		staged := c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "K", Value: "next"}).PrepareAt(0)
		if !c.served("K", staged.Set(0)) {
			t.Error("a reader that is ahead of the node gets no staged shard")
		}
		c.Must(staged.Abort(0))
		check := func(when string) {
			c.want(when, 2, 1)
			if c.served("K", old.Set(0)) || !c.served("K", current.Set(0)) || !c.covers(before)[0] {
				t.Errorf("%s: the wrong shards are served, or the earlier state is not covered", when)
			}
		}
		check("at once")

		stores := map[int]dsv.StoreID{}
		for _, n := range c.Nodes[:c.n.Rep.Member.Quorum.K] {
			stores[n.Rank(old.NS)] = n.Rep.Identity.ID()
		}
		asker, path := c.Nodes[len(c.Nodes)-1], core.Path("app", "K")
		lost := []state.ShardRef{{Path: path, Version: 1, Set: old.Set(0)}, {Path: path, Version: 2, Set: current.Set(0)}}
		parts, err := c.n.Holder.HelpRepair(t.Context(), asker.ID,
			replica.RepairRequest{Rank: asker.Rank(old.NS), Stores: stores, Missing: lost})
		c.Must(err)
		if len(parts[0].GetPart()) > 0 || len(parts[1].GetPart()) == 0 {
			t.Error("a repair must get a part of the current shard, and none of the kept one")
		}

		c.n.Crash()
		c.n.Start()
		c.n.Ready()
		c.n.Rep.AwaitScrub()
		check("after a crash and its scrub")
	})
}

func TestKeptShardsGoAfterAnHour(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		_, first := c.put()
		_, second := c.put()
		c.Must(c.n.Rep.EvictKeptAt(t.Context(), time.Now().Add(59*time.Minute)))
		c.want("after 59 minutes", 2, 1)
		c.Must(c.n.Rep.EvictKeptAt(t.Context(), time.Now().Add(65*time.Minute)))
		c.want("after 65 minutes", 1, 1)
		if got := c.covers(first, second); !slices.Equal(got, []bool{false, true}) {
			t.Errorf("the states before and after the trim are covered: %v", got)
		}
	})
}

func TestKeptShardsStayWithinTheirRoom(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		c.n.Stop()
		config := c.n.Config()
		config.KeptBytes = 8 << 10 // for eight small shards
		c.Must(c.n.Open(config))
		c.n.Ready()
		var offsets []int64
		for range 12 {
			_, offset := c.put()
			offsets = append(offsets, offset)
			if kept := c.stored() - 1; kept > 8 {
				t.Fatalf("%d shards are kept", kept)
			}
			time.Sleep(1100 * time.Millisecond)
		}
		kept := c.stored() - 1
		for i, covered := range c.covers(offsets...) {
			if covered != (i >= 11-kept) || kept < 6 {
				t.Errorf("with %d kept shards, the state after put %d is covered: %v", kept, i+1, covered)
			}
		}
	})
}

func TestExplicitDestroyClearsKeptShards(t *testing.T) {
	for name, each := range map[string]struct {
		op      core.Op
		stored  int
		counted int64
	}{
		"a trimmed version": {core.Op{Kind: metapb.OpKind_DESTROY, Versions: []uint64{1}}, 2, 1},
		"two by number":     {core.Op{Kind: metapb.OpKind_DESTROY, Versions: []uint64{2, 3}}, 1, 0},
		"all":               {core.Op{Kind: metapb.OpKind_DESTROY, All: true}, 0, 0},
	} {
		withTrimming(t, func(t *testing.T, c *trimming) {
			for range 3 {
				c.put()
			}
			each.op.Key = "K"
			c.do([]core.Op{each.op})
			c.want(name, each.stored, each.counted)
		})
	}
}

// A shard that was missing when its version was trimmed spoils only the states that had that version.
func TestMissingShardLeavesAGap(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		_, first := c.put()
		_, missed := c.put(1, 2, 3, 4)
		_, last := c.put()
		c.want("afterwards", 2, 1)
		if got := c.covers(first, missed, last); !slices.Equal(got, []bool{true, false, true}) {
			t.Errorf("covered: %v", got)
		}
	})
}

func TestLiftedLimitLeavesNoGap(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		_, first := c.put()
		c.put()
		c.limit = 0
		c.put()
		if !c.covers(first)[0] {
			t.Error("a put that trims nothing has left a gap")
		}
	})
}

// An earlier release leaves no notes of its trims, and neither does a snapshot.
func TestUnseenTrimsLeaveAGap(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		_, first := c.put()
		_, second := c.put()
		c.Must(store.Transact(t.Context(), c.n.Store, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
			return core.DeletePrefix(tx, "rb")
		}))
		if c.covers(first)[0] {
			t.Error("the state before the unseen trim is covered")
		}
		c.n.Stop()
		c.n.Start()
		c.n.Ready()
		c.put()
		if got := c.covers(first, second); !slices.Equal(got, []bool{false, true}) {
			t.Errorf("after a restart and another trim, covered: %v", got)
		}
	})
}

// One record trims, and a later one destroys, more versions than a node handles at once.
func TestLoweredLimitIsKeptAndClearedInSteps(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		const keys, versions = 128, 5
		batch := func(op core.Op) (*core.ManualTxn, int64) {
			ops := slices.Repeat([]core.Op{op}, keys)
			for i := range ops {
				ops[i].Key = fmt.Sprint("K", i)
			}
			return c.do(ops)
		}
		put := core.Op{Kind: metapb.OpKind_PUT, Value: "v"}
		c.limit = 0
		var old *core.ManualTxn
		var before int64
		for range versions {
			old, before = batch(put)
		}
		c.limit = 1
		batch(put)
		lastKey := fmt.Sprint("K", keys-1)
		if c.n.Rep.Inspector.Stats().Shards == keys || c.served(lastKey, old.Set(keys-1)) {
			t.Error("the record has left nothing for later, or a shard is served that waits for its turn")
		}
		time.Sleep(2 * time.Second)
		c.want("after the trim", keys*(versions+1), keys)
		if !c.covers(before)[0] {
			t.Error("the state before the trim is not covered")
		}

		c.limit = 0
		current, _ := batch(put)
		batch(core.Op{Kind: metapb.OpKind_DESTROY, All: true})
		if c.stored() == 0 || c.served(lastKey, current.Set(keys-1)) {
			t.Error("the record has left nothing for later, or a destroyed shard is served")
		}
		time.Sleep(2 * time.Second)
		c.want("after the destroy", 0, 0)
	})
}

func TestDestroyUnderALaterNameClearsMovedShards(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		c.limit = 0
		move := func(from, to string) {
			var copied int64
			for range 2 {
				_, copied = c.do([]core.Op{{Kind: metapb.OpKind_PUT, Key: to, Value: "v"}})
			}
			moved := &metapb.OpOptions{IfUnchangedSince: &copied, MovedTo: &metapb.Copy{Namespace: "app", Key: to, Offset: copied}}
			c.do([]core.Op{{Kind: metapb.OpKind_PURGE, Key: from, Options: moved}})
		}
		c.put()
		_, before := c.put()
		move("K", "L")
		move("L", "M")
		time.Sleep(2 * time.Second)
		c.want("after two moves", 6, 2)

		c.do([]core.Op{{Kind: metapb.OpKind_DESTROY, Key: "M", Versions: []uint64{1}}})
		time.Sleep(2 * time.Second)
		c.want("after the destroy of one version", 3, 1)

		c.do([]core.Op{{Kind: metapb.OpKind_PURGE, Key: "M"}})
		c.n.Stop()
		c.n.Start()
		c.n.Ready()
		time.Sleep(2 * time.Second)
		c.want("after a purge and a restart", 0, 0)
		if !c.covers(before)[0] {
			t.Error("backups would no longer fit one from before the moves")
		}
	})
}

func TestDestroyOfItsCopyClearsAShardThatWasTrimmedBeforeTheMove(t *testing.T) {
	withTrimming(t, func(t *testing.T, c *trimming) {
		_, before := c.put()
		c.put()
		c.put()
		move := func(from, to string) {
			last := &metapb.Imported{Version: 3, Skipped: 2, Last: true, Intervals: []*metapb.Interval{{FromUs: 1}}}
			_, copied := c.do([]core.Op{{Kind: metapb.OpKind_IMPORT, Key: to, Value: "v", Options: &metapb.OpOptions{Imported: last}}})
			moved := &metapb.OpOptions{IfUnchangedSince: &copied, MovedTo: &metapb.Copy{Namespace: "app", Key: to, Offset: copied}}
			c.do([]core.Op{{Kind: metapb.OpKind_PURGE, Key: from, Options: moved}})
			time.Sleep(2 * time.Second)
		}
		destroy := func(key string, version uint64) {
			c.do([]core.Op{{Kind: metapb.OpKind_DESTROY, Key: key, Versions: []uint64{version}}})
			time.Sleep(2 * time.Second)
		}
		move("K", "L")
		c.want("after a move", 4, 1)
		destroy("L", 1)
		c.want("after the destroy of a trimmed version", 3, 1)
		move("L", "M")
		c.want("after another move", 4, 1)
		destroy("M", 2)
		c.want("after the destroy of the other, two names later", 3, 1)
		if !c.covers(before)[0] {
			t.Error("backups would no longer fit one from before the moves")
		}
	})
}
