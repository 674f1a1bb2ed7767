package replica_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The log was made anew on other brokers while this node and the old ones were off. A revocation
// through it would be lost, so it must refuse callers. Fewer than k others could lie.
func TestANodeOnAnOldLogRefuses(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		rep, later := c.Nodes[0].Rep, &wire.Info{Positions: []*wire.Position{{Offset: dsv.LogPlaces + 7}}}
		if c.Nodes[0].Tell(later, later); rep.Health().CanAuthenticate() != nil {
			t.Errorf("on the word of two: %v", rep.Health().CanAuthenticate())
		}
		c.Nodes[0].Tell(later, later, later)
		rep.Sync().Observe(nil) // it is cut off again
		if dsv.CodeOf(rep.Health().CanAuthenticate()) != dsv.CodeLogDiverged {
			t.Errorf("it goes on: %v", rep.Health().CanAuthenticate())
		}
		if _, _, err := rep.PutSetting(t.Context(), c.Signed(auth.Revocation(c.Signer(c.Token).ID)).GetSetting()); dsv.CodeOf(err) != dsv.CodeLogDiverged {
			t.Errorf("it takes a revocation: %v", err)
		}
	})
}
