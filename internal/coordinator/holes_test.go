package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
	"github.com/dsvault/dsv/tests/core"
)

func stateOfFirst(c *core.Cluster) dsv.Status {
	s, err := firstOfFive(c.Nodes[0]).Status(ctx, c.Nodes[0].Session())
	c.Must(err)
	return s
}

// n5 is off during a write. Then n2 dies, and n3 dies too or loses its disk. Two shards answer, and the third is on
// the disk of n2: status must not say that the cluster can do without it.
func TestHolesCountInTheMargin(t *testing.T) {
	for _, wiped := range []bool{true, false} {
		bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
			for i := range 4 {
				if i == 3 {
					time.Sleep(5 * time.Second)
					c.Nodes[4].Stop()
				}
				c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(core.Path("app", fmt.Sprint("K", i)), "v"); return err })
			}
			time.Sleep(5 * time.Second)
			c.Nodes[1].Stop()
			if c.Nodes[2].Wipe(); wiped {
				c.Nodes[2].Start()
			}
			c.Nodes[4].Start()
			for _, n := range c.Nodes {
				if n.Rep != nil {
					n.Peers.Describe = func(i *wire.Info) { i.Unreadable = n.Repair.Unreadable() }
				}
			}
			time.Sleep(time.Minute)
			if s := stateOfFirst(c); s.State != dsv.Unavailable || s.Margin != -1 {
				t.Errorf("wiped %v: %s, margin %d, %q", wiped, s.State, s.Margin, s.Why)
			}
			c.Nodes[1].Start()
			time.Sleep(2 * time.Minute)
			if s := stateOfFirst(c); s.State == dsv.Unavailable || s.Margin < 1 || len(s.Alarms) > 0 {
				t.Errorf("wiped %v, with n2 back: %s, margin %d, %q", wiped, s.State, s.Margin, s.Why)
			}
		})
	}
}

// Kafka has lost records that all nodes had read, so they refuse that partition.
func TestALogCutShortIsUnavailable(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		c.CutShort(func() {
			c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(core.Path("app", "K"), "v"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(time.Minute)
		if s := stateOfFirst(c); s.State != dsv.Unavailable || !strings.Contains(fmt.Sprint(s.Alarms), "log rebuild") {
			t.Errorf("%s, margin %d, %q", s.State, s.Margin, s.Why)
		}
	})
}
