package repair_test

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// With only k holders left, the learner gets a copy from the holder that it replaces. Then that holder loses the shard,
// and gets it back. Nobody else gets a copy.
func TestAHolderAndItsLearnerCopyTheirShard(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 1, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		old, learner, other, lost := c.Nodes[0], c.Nodes[5], c.Nodes[1], state.ShardRef{Path: path("K"), Version: 1}
		put(t, old, "K", "v")
		settle(c)
		assignLearner(c, old, learner)
		set := versionSet(c, "K", 1)
		lose(c, set, 3)
		lose(c, set, 4)
		c.Cut(5, 3)
		c.Cut(5, 4)
		c.Cut(0, 3)
		c.Cut(0, 4)
		learner.Start()
		if time.Sleep(time.Minute); learner.Rep.Inspector.Stats().Shards != 1 {
			t.Fatal("the learner has no shard")
		}
		lose(c, set, 0)
		c.Must(old.Rep.Repairs.NoteMissing(ctx, lost))
		if time.Sleep(time.Minute); old.Rep.Inspector.Stats().Missing != 0 || log.given.Load() {
			t.Errorf("the holder has %d missing shards; named as lost: %v", old.Rep.Inspector.Stats().Missing, log.given.Load())
		}
		ranks := []int{old.Rank(lost.Path.NS), other.Rank(lost.Path.NS)}
		for _, from := range []*core.Node{old, learner} {
			for i := range 8 {
				stores := map[int]dsv.StoreID{ranks[i&1]: []*core.Node{from, other}[i>>1&1].Rep.Identity.ID()}
				parts, _ := from.Holder.HelpRepair(ctx, other.ID, replica.RepairRequest{Rank: ranks[i>>2], Stores: stores, Missing: []state.ShardRef{lost}})
				if slices.ContainsFunc(parts, func(p *replica.RepairPart) bool { return len(p.GetPart()) > 0 }) {
					t.Errorf("question %d: %s gives its shard to another rank", i, from.ID)
				}
			}
		}
	})
}

// The holder that lacks a shard has a learner, which has not started. One of them must name the version.
func TestAHolderWithALearnerNamesALostVersion(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Repair: true}, func(t *testing.T, c *core.Cluster) {
		assignLearner(c, c.Nodes[0], c.Nodes[5])
		_, err := c.Nodes[0].Put(path("A"), "v")
		c.Must(err)
		time.Sleep(time.Second)
		for _, n := range c.Nodes[:3] {
			n.Wipe()
		}
		for _, n := range c.Nodes[:3] {
			n.Start()
		}
		if wait := nextRepairIn(t, c.Nodes[0]); wait < 5*time.Minute {
			t.Errorf("it asks again in %v, and names nothing", wait)
		}
	})
}

// Two holders have new keys and intact disks. A holder and its learner are one helper, so too few are left, and nothing
// is lost yet.
func TestAHolderAndItsLearnerCountOnce(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 1, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		w, err := c.Nodes[0].Put(path("K"), "v")
		c.Must(err)
		assignLearner(c, c.Nodes[1], c.Nodes[5])
		c.Nodes[5].Start()
		time.Sleep(20 * time.Second)
		c.Nodes[3].Stop()
		c.Nodes[4].Stop()
		next := c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[3], next.MemberKeys[4] = bytes.Repeat([]byte{3}, 32), bytes.Repeat([]byte{4}, 32)
		c.ActivateConfig(next, commitlog.Control, 0)
		time.Sleep(20 * time.Second)
		lose(c, versionSet(c, "K", w.Version), 2)
		c.Must(c.Nodes[2].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path("K"), Version: w.Version}))
		if time.Sleep(time.Minute); c.Nodes[2].Rep.Inspector.Stats().Missing != 1 {
			t.Error("it has no missing shard")
		}
	})
	if log.given.Load() {
		t.Error("it advises to destroy the version")
	}
}

// The learner has the k-th shard, and is off. Its holder lacks that shard, and must not take the version for lost.
func TestAHolderWaitsForItsLearner(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 1, Disk: true, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		assignLearner(c, c.Nodes[0], c.Nodes[5])
		c.Nodes[5].Start()
		time.Sleep(20 * time.Second)
		c.Nodes[5].Stop()
		for _, n := range c.Nodes[:3] {
			n.Wipe()
		}
		for _, n := range c.Nodes[:3] {
			n.Start()
		}
		if time.Sleep(time.Minute); log.given.Load() {
			t.Error("a node advises to destroy the version")
		}
		c.Nodes[5].Start()
		time.Sleep(time.Minute)
		get(t, c.Nodes[3], "K", "v", 1)
	})
}

// A holder has never joined, as after a restore. It may bring shards, so no version counts as lost.
func TestAHolderWaitsForAnotherThatNeverJoined(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 1, Disk: true, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		time.Sleep(time.Second)
		c.Nodes[0].Stop()
		next, _, err := c.ConfigWithMember(c.Nodes[5]).AssignLearners(c.Nodes[0].ID, c.Nodes[5].ID)
		c.Must(err)
		c.ActivateConfig(next.RemoveMember(c.Nodes[0].ID), commitlog.Control, 0)
		for _, n := range c.Nodes[1:3] {
			n.Wipe()
			n.Start()
		}
		if time.Sleep(time.Minute); log.given.Load() {
			t.Error("a node advises to destroy the version")
		}
		c.Nodes[5].Start()
		if time.Sleep(time.Minute); !log.given.Load() {
			t.Error("all holders have answered, and nobody names the version")
		}
	})
}

// advice is a log that notes whether a node has named a version as lost.
type advice struct{ given atomic.Bool }

func (a *advice) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("cannot be made again")) {
		a.given.Store(true)
	}
	return len(line), nil
}

// assignLearner makes a node that is not yet a member the learner of a holder, and does not start it.
func assignLearner(c *core.Cluster, old, learner *core.Node) {
	next, _, err := c.ConfigWithMember(learner).AssignLearners(old.ID, learner.ID)
	c.Must(err)
	c.ActivateConfig(next, commitlog.Control, 0)
}
