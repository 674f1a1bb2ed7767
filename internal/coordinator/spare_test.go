package coordinator_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/wire"
	"github.com/dsvault/dsv/tests/core"
)

// A node hears only one other owner and a spare member, who may all read a false log. That is no confirmation for a node that
// owners have not confirmed since its start. With two owners it is.
func TestASpareMemberConfirmsNoNodeThatHasJustStarted(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		rep := c.Nodes[0].Rep
		time.Sleep(5 * time.Second)
		for _, spare := range []bool{true, false} {
			other := rep.Positions()
			other[0].Spare = spare
			for range 3 {
				rep.HeardOf([]*wire.Info{{Positions: rep.Positions()}, {Positions: other}})
				time.Sleep(time.Second)
			}
			if rep.Whole() == spare {
				t.Errorf("spare %v: whole %v", spare, rep.Whole())
			}
		}
	})
}
