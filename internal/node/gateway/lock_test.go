package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestHoldersKeepALockThatTheGatewayHasNotSeen(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, slow, p := c.Nodes[0], c.Nodes[1], path("K")
		put(t, slow, "K", "v")
		c.DelayLog(1, 300*time.Millisecond)
		for _, want := range []dsv.Code{dsv.CodeLocked, ""} {
			_, err := n.Gateway.Secrets.SetLimits(ctx, n.Session(), p.NS, dsv.LimitsChange{NoDestroy: new(want != "")}, gateway.Meta{})
			c.Must(err)
			_, err = slow.Gateway.Secrets.Write(ctx, slow.Session(), p.NS, dsv.Op{Kind: dsv.OpPurge, Key: p.Key}, gateway.Meta{})
			if dsv.CodeOf(err) != want {
				t.Errorf("got %v, want the code %q", err, want)
			}
		}
	})
}
