package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// n5 is off during the write of B. Then n2 and n3 are off, so A has three shards left, and B only two.
func TestAnEnvironmentWithAnUnreadableSecretIsNotRead(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "A", "a")
		time.Sleep(5 * time.Second)
		c.Nodes[4].Stop()
		c.Eventually(time.Minute, func() error { _, err := n.Put(path("B"), "b"); return err })
		time.Sleep(5 * time.Second)
		c.Nodes[1].Stop()
		c.Nodes[2].Stop()
		c.Nodes[4].Start()
		c.Eventually(time.Minute, func() error {
			_, err := n.Gateway.Secrets.Get(ctx, n.Session(), path("A"), dsv.ReadOptions{})
			return err
		})

		env, err := n.Gateway.Secrets.Environment(ctx, n.Session(), path("A").NS, true)
		if dsv.CodeOf(err) != dsv.CodeNotEnoughShards || len(env.Secrets) > 0 {
			t.Errorf("%d secrets, %v", len(env.Secrets), err)
		}
	})
}

func TestAnEnvironmentIsCurrentAtANodeThatIsBehind(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		slow := c.Nodes[1]
		put(t, c.Nodes[0], "A", "a")
		c.DelayLog(1, 300*time.Millisecond)
		put(t, c.Nodes[0], "B", "b")
		env, err := slow.Gateway.Secrets.Environment(ctx, slow.Session(), path("A").NS, true)
		if err != nil || len(env.Secrets) != 2 || string(env.Secrets[1].Value.Reveal()) != "b" {
			t.Errorf("%d secrets, %v", len(env.Secrets), err)
		}
	})
}
