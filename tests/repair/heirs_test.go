package repair_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/tests/core"
)

// A hostile node has written a version with false shards for two ranks, which the owners took. Then these are replaced.
func TestTwoHeirsNameASpoiledVersion(t *testing.T) {
	for _, heirs := range []int{1, 2} {
		t.Run(fmt.Sprint(heirs), func(t *testing.T) {
			bubble(t, core.Options{Nodes: 7, Strangers: 2, Repair: true}, func(t *testing.T, c *core.Cluster) {
				ns := path("A").NS
				h := c.Begin(ns.String(), core.Op{Kind: metapb.OpKind_CREATE, Key: "A", Value: "v"})
				h.Alter(0, func(rank int, shard []byte) {
					if rank == c.Nodes[0].Rank(ns) || rank == c.Nodes[1].Rank(ns) {
						shard[len(shard)-1-rank] ^= 1
					}
				})
				h.Stage(0, 1, 2, 3, 4).Commit()
				for i := range heirs {
					next, _, err := c.Invite(c.Nodes[5+i]).Appoint(c.Nodes[i].ID, c.Nodes[5+i].ID)
					c.Must(err)
					c.Enforce(next, commitlog.Control, 0)
				}
				for i := range heirs {
					c.Nodes[5+i].Start()
				}
				for i := range heirs {
					if wait := putOff(t, c.Nodes[5+i]); wait < 5*time.Minute {
						t.Errorf("heir %d asks again in %v, and names nothing", i, wait)
					}
				}
			})
		})
	}
}

// The owner that lacks a shard has an heir, which has not started. One of them must name the version.
func TestAnOwnerWithAnHeirNamesALostVersion(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, Strangers: 1, Repair: true}, func(t *testing.T, c *core.Cluster) {
		next, _, err := c.Invite(c.Nodes[5]).Appoint(c.Nodes[0].ID, c.Nodes[5].ID)
		c.Must(err)
		c.Enforce(next, commitlog.Control, 0)
		_, err = c.Nodes[0].Put(path("A"), "v")
		c.Must(err)
		time.Sleep(time.Second)
		for _, n := range c.Nodes[:3] {
			n.Wipe()
		}
		for _, n := range c.Nodes[:3] {
			n.Start()
		}
		if wait := putOff(t, c.Nodes[0]); wait < 5*time.Minute {
			t.Errorf("it asks again in %v, and names nothing", wait)
		}
	})
}

// Two owners have new keys and intact disks. An owner and its heir are one helper, so too few are left, and nothing is lost yet.
func TestAnOwnerAndItsHeirCountOnce(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, Strangers: 1, Partitions: 1, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		w, err := c.Nodes[0].Put(path("K"), "v")
		c.Must(err)
		next, _, err := c.Invite(c.Nodes[5]).Appoint(c.Nodes[1].ID, c.Nodes[5].ID)
		c.Must(err)
		c.Enforce(next, commitlog.Control, 0)
		c.Nodes[5].Start()
		time.Sleep(20 * time.Second)
		c.Nodes[3].Stop()
		c.Nodes[4].Stop()
		next = c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[3], next.MemberKeys[4] = bytes.Repeat([]byte{3}, 32), bytes.Repeat([]byte{4}, 32)
		c.Enforce(next, commitlog.Control, 0)
		time.Sleep(20 * time.Second)
		lose(c, versionSet(c, "K", w.Version), 2)
		c.Must(c.Nodes[2].Rep.NoteHoles(ctx, replica.Lost{Path: path("K"), Version: w.Version}))
		if time.Sleep(time.Minute); c.Nodes[2].Rep.Stats().Holes != 1 {
			t.Error("it has no hole")
		}
	})
	if log.given.Load() {
		t.Error("it advises to destroy the version")
	}
}

// The heir has the k-th shard, and is off. Its owner lacks that shard, and must not take the version for lost.
func TestAnOwnerWaitsForItsHeir(t *testing.T) {
	var log advice
	bubble(t, core.Options{Nodes: 6, Strangers: 1, Partitions: 1, Disk: true, Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		next, _, err := c.Invite(c.Nodes[5]).Appoint(c.Nodes[0].ID, c.Nodes[5].ID)
		c.Must(err)
		c.Enforce(next, commitlog.Control, 0)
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

// advice is a log that notes whether a node has named a version as lost.
type advice struct{ given atomic.Bool }

func (a *advice) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("cannot be made again")) {
		a.given.Store(true)
	}
	return len(line), nil
}
