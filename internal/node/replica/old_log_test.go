package replica_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The log was rebuilt on other brokers while this node and the old ones were off. A revocation through it would be
// lost, so it must refuse callers. Fewer than k others could lie.
func TestANodeOnAnOldLogRefuses(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		rep, later := c.Nodes[0].Rep, &wire.Info{Partitions: []*wire.PartitionStatus{{Offset: dsv.LogPlaces + 7}}}
		if c.Nodes[0].ObserveInfo(later, later); rep.Health.CanAuthenticate() != nil {
			t.Errorf("on the word of two: %v", rep.Health.CanAuthenticate())
		}
		c.Nodes[0].ObserveInfo(later, later, later)
		rep.Sync.Observe(nil) // it is cut off again
		if dsv.CodeOf(rep.Health.CanAuthenticate()) != dsv.CodeLogDiverged {
			t.Errorf("it goes on: %v", rep.Health.CanAuthenticate())
		}
		if _, _, err := rep.Settings.PutSetting(t.Context(), c.Signed(auth.Revocation(c.Signer(c.Token).ID)).GetSetting(), nil); dsv.CodeOf(err) != dsv.CodeLogDiverged {
			t.Errorf("it takes a revocation: %v", err)
		}
	})
}

// The members restart in turn for a new log, and reads need those that still wait for their turn.
func TestANodeOnAClosedLogServesUntilItsTurnHasPassed(t *testing.T) {
	bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		n, later := c.Nodes[0], &wire.Info{Partitions: []*wire.PartitionStatus{{Offset: dsv.LogPlaces + 7}}}
		c.ExchangeInfo(1)
		appendConfig(c, func(next *meta.Config) { next.Closed = true }, commitlog.Control, 0)
		time.Sleep(time.Second)
		n.ObserveInfo(later, later)
		time.Sleep(time.Minute)
		n.ObserveInfo(later, later, later)
		c.Must(n.Rep.Health.CanAuthenticate())
		time.Sleep(10 * time.Second)
		if err := n.Rep.Health.CanAuthenticate(); dsv.CodeOf(err) != dsv.CodeLogDiverged {
			t.Errorf("it goes on: %v", err)
		}
	})
}

// Full nodes do not restart for a new log, so the few that have room may be alone there, and revoke a token.
func TestAFullNodeOnAClosedLogBelievesOneOther(t *testing.T) {
	bubble(t, core.Options{Partitions: 1}, func(t *testing.T, c *core.Cluster) {
		n, revoked := c.Nodes[0], &wire.Info{Settings: dsv.LogPlaces + 7}
		disk := n.FillableDisk()
		appendConfig(c, func(next *meta.Config) { next.Closed = true }, commitlog.Control, 0)
		time.Sleep(time.Second)
		n.ObserveInfo(revoked, revoked)
		time.Sleep(time.Minute)
		c.Must(n.Rep.Health.CanAuthenticate())
		disk.Full.Store(true)
		n.ObserveInfo(revoked)
		if err := n.Rep.Health.CanAuthenticate(); dsv.CodeOf(err) != dsv.CodeDiskFull {
			t.Errorf("it goes on: %v", err)
		}
	})
}
