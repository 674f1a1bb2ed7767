package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
)

func anyKey([]byte) bool { return true }

// hearNobody lets seconds pass in which no other node answers n.
func hearNobody(n *core.Node, seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		n.ObserveInfo()
	}
}

// A lone node reads a revocation while the command of that admin waits.
func TestACommandIsAuthorizedAfterTheWait(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		for _, o := range c.Nodes[:4] {
			o.Stop()
		}
		end := faults.FailFetchesAsNonLeader(c.Broker)
		time.Sleep(2 * time.Second)
		c.RevokeToken(c.Admin.ID)
		hearNobody(n, 300)
		time.AfterFunc(2300*time.Millisecond, end)
		for range 30 {
			if n.Rep.Settings.VerifyAdmin(c.Admin.ID, anyKey) == nil {
				t.Errorf("revoked five minutes ago, passes; in the book: %v", n.Rep.Partitions.Tokens().Has(c.Admin.ID))
			}
		}
	})
}

func TestALiarAndAStaleLeaderLoseNoUpdate(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[2]
		put(t, n, "K", "old")
		time.Sleep(time.Second)
		c.CutLog(2)
		c.Cut(0, 2)
		time.Sleep(20 * time.Second)
		put(t, c.Nodes[0], "K", "new")
		time.Sleep(time.Second)
		for i := range c.Nodes {
			c.DelayLog(i, 20*time.Millisecond) // else refused fetches spin, and simulated time stands still
		}
		end := faults.StaleLeader(c.Broker, "test.log", n.Rep.Partitions.Applied(0)+1)
		c.ResetLog(2)
		c.HealLog(2)
		c.Net.Delay(c.Nodes[1].Host, n.Host, func() time.Duration { return 300 * time.Millisecond })
		c.Nodes[3].AlterResponse.Set(hideWrites)
		for range 15 { // the liar echoes the reader's offsets
			time.Sleep(time.Second)
			honest, _ := n.Peers.Info(ctx, c.Nodes[1].ID)
			n.ObserveInfo(&wire.Info{SettingsStopped: true}, honest, &wire.Info{Partitions: n.Rep.Sync.PartitionStatuses()})
		}
		_, err := n.Put(path("K"), "old")
		end()
		time.Sleep(20 * time.Second)
		f, _ := get(c.Nodes[0], dsv.ReadOptions{})
		if err == nil && string(f.Value.Reveal()) != "old" {
			t.Errorf("the update is answered as done, and the secret is %q", f.Value.Reveal())
		}
	})
}

func TestFarNodesFindAnUpdateUnchanged(t *testing.T) {
	for _, rtt := range []time.Duration{200, 400} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			put(t, n, "K", "v")
			c.DelayLog(0, rtt*time.Millisecond/2)
			for _, o := range c.Nodes[1:] {
				c.Net.DelayBoth(o.Host, n.Host, rtt*time.Millisecond/2)
			}
			var w dsv.Written
			for range 3 {
				time.Sleep(20 * time.Second)
				w = put(t, n, "K", "v")
			}
			if w.Version != 1 {
				t.Errorf("rtt %d ms: version %d", rtt, w.Version)
			}
		})
	}
}
