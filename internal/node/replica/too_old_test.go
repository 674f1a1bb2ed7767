package replica_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node that is too old for what comes stands still in front of it, and says so also after a restart. It
// applies all that stands before, and loses nothing.
func TestTooOld(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		c.WaitSettled(time.Minute)
		h := c.Begin("app", create("K", "v"))
		h.PrepareAt(0, 1, 2, 3)
		last := h.Commit()
		next := c.Config()
		next.Level, next.Software = format.Newest+1, "dsv v9"
		config, err := next.Sign(c.Operator, c.Config())
		c.Must(err)
		awaitStop := func() {
			c.Eventually(time.Minute, func() error {
				if err := n.Rep.Health.Refusal(health.StopsApplying); !errors.Is(err, meta.ErrTooOld) {
					return errors.New("it goes on")
				}
				return nil
			})
		}
		for _, p := range n.Rep.Log.Partitions() {
			c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: config}})
			awaitStop() // Partitions have no order, so a later one's CONFIG could stop the node before the write.
		}
		for range 2 {
			awaitStop()
			if err := n.Rep.Lifecycle.Err(); err != nil || n.Rep.Partitions.Applied(0) != last || h.Status(0).State != meta.TxCommitted {
				t.Errorf("%v; it has applied %d, want %d", err, n.Rep.Partitions.Applied(0), last)
			}
			if _, err := n.Rep.Appender.Barrier(t.Context(), 0); dsv.KindOf(err) != dsv.KindUnavailable || !errors.Is(err, meta.ErrTooOld) {
				t.Errorf("a strict question is answered: %v", err)
			}
			n.Stop()
			n.Start()
		}
	})
}

// Nodes run while `dsvctl init` has written to the control topic only. They wait for the rest.
func TestHalfInit(t *testing.T) {
	bubble(t, core.Options{Stopped: true}, func(t *testing.T, c *core.Cluster) {
		c.RecreateTopic(0)
		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(10 * time.Second)
		first := c.Config()
		config, err := first.Sign(c.Operator, meta.Config{})
		c.Must(err)
		c.AppendAs(c.OpenLog("init", dsv.NewIncarnation()), 0, &metapb.Record{Body: &metapb.Record_Config{Config: config}})
		for _, n := range c.Nodes {
			n.Ready()
		}
	})
}
