package repair_test

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A hostile node has spoiled the first node's shard, and is gone. That missing shard keeps it from being removed. So
// the version must be named, which postpones its repair, once the hostile node has a new key. That must not happen
// earlier, since a node may just be off.
func TestASpoiledVersionIsNamedAfterACompromise(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		spoiled(c, n).PrepareAt(1, 2, 3, 4).Commit()
		c.Nodes[4].Stop()
		if wait := nextRepairIn(t, n); wait > 0 {
			t.Errorf("it is given up for %v while a holder is only off", wait)
		}
		next := c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[4], _, _ = ed25519.GenerateKey(nil)
		c.ActivateConfig(next, commitlog.Control, 0)
		if wait := nextRepairIn(t, n); wait < 5*time.Minute || wait > 10*time.Minute {
			t.Errorf("it is asked for again in %v", wait)
		}
	})
}

// A holder has accepted a spoiled shard, and so misses none. Its learner can never rebuild that shard, and must not
// wait for ever.
func TestALearnerCopiesASpoiledShard(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Repair: true}, func(t *testing.T, c *core.Cluster) {
		old, learner := c.Nodes[0], c.Nodes[5]
		spoiled(c, old).PrepareAt(0, 1, 2, 3, 4).Commit()
		assignLearner(c, old, learner)
		learner.Start()
		if time.Sleep(time.Minute); !learner.Rep.Freshness.InSync() || learner.Rep.Inspector.Stats().Shards != 1 {
			t.Errorf("%+v", learner.Rep.Inspector.Stats())
		}
	})
}

// The holder has lost such a shard, and has not noticed. Its learner must name the version.
func TestALearnerNamesASpoiledVersion(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Repair: true}, func(t *testing.T, c *core.Cluster) {
		old, learner := c.Nodes[0], c.Nodes[5]
		spoiled(c, old).PrepareAt(0, 1, 2, 3, 4).Commit()
		settle(c)
		lose(c, versionSet(c, "A", 1), 0)
		assignLearner(c, old, learner)
		learner.Start()
		if wait := nextRepairIn(t, learner); wait < time.Hour {
			t.Errorf("it asks again in %v, and names nothing", wait)
		}
	})
}

// spoiled is a write with a false shard for one node.
func spoiled(c *core.Cluster, of *core.Node) *core.ManualTxn {
	ns := path("A").NS
	h := c.Begin(ns.String(), core.Op{Kind: metapb.OpKind_CREATE, Key: "A", Value: "v"})
	h.Alter(0, func(rank int, shard []byte) {
		if rank == of.Rank(ns) {
			shard[len(shard)-1] ^= 1
		}
	})
	return h
}

// nextRepairIn waits a minute, and returns how long it is until the node retries its one missing shard.
func nextRepairIn(t *testing.T, n *core.Node) time.Duration {
	t.Helper()
	time.Sleep(time.Minute)
	missing, _, err := n.Rep.Repairs.Missing(0, nil, 10)
	if err != nil || len(missing) != 1 {
		t.Fatalf("%d missing shards, %v", len(missing), err)
	}
	return time.Until(missing[0].Due)
}
