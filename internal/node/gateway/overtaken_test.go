package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node that lags does not know of the last version. Its destroy takes that too, and a repetition takes no later one.
func TestADestroyAtANodeThatLags(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b := c.Nodes[0], c.Nodes[1]
		put(t, a, "K", "one")
		c.DelayLog(0, 300*time.Millisecond)
		put(t, b, "K", "two")
		destroy := request{Path: path("K"), All: true, Meta: gateway.Meta{IdempotencyKey: "one"}}
		for range 2 {
			if w, err := send(a, dsv.OpDestroy, a.Session(), destroy); err != nil || w.Version != 2 {
				t.Errorf("it destroys up to version %d: %v", w.Version, err)
			}
			put(t, b, "K", "three")
		}
		if _, err := get(b, dsv.ReadOptions{Version: 2}); dsv.CodeOf(err) != dsv.CodeDestroyed {
			t.Errorf("version 2: %v", err)
		}
		if _, err := get(b, dsv.ReadOptions{Version: 3}); err != nil {
			t.Errorf("version 3: %v", err)
		}
	})
}
