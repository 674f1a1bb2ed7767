package repair_test

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/core"
)

// A hostile node has spoiled the first node's shard, and is gone. That hole keeps it from being removed. So the version
// must be named, which puts it off, once the hostile node has a new key; and not before, for a node may just be off.
func TestASpoiledVersionIsNamedAfterATheft(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], path("A")
		h := c.Begin(p.NS.String(), core.Op{Kind: metapb.OpKind_CREATE, Key: "A", Value: "v"})
		h.Alter(0, func(rank int, shard []byte) {
			if rank == n.Rank(p.NS) {
				shard[len(shard)-1] ^= 1
			}
		})
		h.Stage(1, 2, 3, 4).Commit()
		c.Nodes[4].Stop()
		putOff := func() time.Duration {
			time.Sleep(time.Minute)
			holes, _, err := n.Rep.Holes(0, nil, 10)
			if err != nil || len(holes) != 1 {
				t.Fatalf("%d holes, %v", len(holes), err)
			}
			return time.Until(holes[0].Due)
		}
		if wait := putOff(); wait > 0 {
			t.Errorf("it is given up for %v while a holder is only off", wait)
		}
		next := c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[4], _, _ = ed25519.GenerateKey(nil)
		c.Enforce(next, commitlog.Control, 0)
		if wait := putOff(); wait < 5*time.Minute || wait > 10*time.Minute {
			t.Errorf("it is asked for again in %v", wait)
		}
	})
}
