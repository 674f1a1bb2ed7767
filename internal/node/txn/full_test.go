package txn_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node whose disk is full cannot learn what becomes of a write: it refuses at
// once, and nothing reaches the log.
func TestFullDiskOfTheGateway(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		disk := n.FillableDisk()
		warm(t, c, 0, 1)
		disk.Full.Store(true)
		if _, err := run(c.Nodes[1], 4*time.Second, request(c, "K", "v")); err != nil {
			t.Fatalf("through another node: %v", err)
		}
		c.Eventually(time.Minute, func() error {
			if !n.Rep.Health.Has(health.StopsApplying) {
				return errors.New("it applies")
			}
			return nil
		})
		end := c.AppendBarrier(0)
		_, err := run(n, 4*time.Second, request(c, "K", "w"))
		want(t, err, dsv.KindUnavailable, dsv.CodeDiskFull, "")
		if got := c.AppendBarrier(0); got != end+1 {
			t.Errorf("%d records of a refused write", got-end-1)
		}
		disk.Full.Store(false)
		c.Eventually(time.Minute, func() error { return n.Rep.Health.Check(health.StopsApplying) })
		if _, err := run(n, 4*time.Second, request(c, "K", "w")); err != nil {
			t.Errorf("with room again: %v", err)
		}
	})
}

// A node whose disk fills up begins no write, while it can still learn the outcome of those
// under way. Where too few others have room, the answer names the full ones and nobody else.
func TestDisksThatFillUp(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		low := c.Nodes[1].FillableDisk()
		warm(t, c, 0, 1)
		low.Low.Store(true)
		end := c.AppendBarrier(0)
		_, err := run(c.Nodes[1], 4*time.Second, request(c, "K", "v"))
		want(t, err, dsv.KindUnavailable, dsv.CodeDiskFull, "")
		if got := c.AppendBarrier(0); got != end+1 {
			t.Errorf("%d records of a refused write", got-end-1)
		}
		if _, err := run(c.Nodes[0], 4*time.Second, request(c, "K", "v")); err != nil {
			t.Errorf("one of five is full: %v", err)
		}
		c.Nodes[3].FillableDisk().Low.Store(true)
		_, err = run(c.Nodes[0], 4*time.Second, request(c, "K", "w"))
		want(t, err, dsv.KindDiskFull, dsv.CodeDiskFull, dsv.PhaseWriting)
		e := dsv.AsError(err)
		slices.Sort(e.Silent)
		if !slices.Equal(e.Silent, []string{"n2", "n4"}) || !strings.Contains(e.Detail, "n2") || !strings.Contains(e.Detail, "n4") {
			t.Errorf("n2 and n4 are full; it names %q: %s", e.Silent, e.Detail)
		}
	})
}
