package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAPlainSecretStaysPlainAtANodeThatIsBehind(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, slow, p := c.Nodes[0], c.Nodes[1], path("K")
		c.DelayLog(1, 300*time.Millisecond)
		put(t, n, "K", "old")
		op := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(`{"value":"new"}`)), JSON: true}
		_, wasPlain, err := slow.Gateway.Secrets.WriteEntry(t.Context(), slow.Session(), p.NS, op, gateway.PlainForm{Value: dsv.SecretOf([]byte("new"))}, gateway.Meta{})
		if err != nil || !wasPlain {
			t.Fatalf("%v, %v", wasPlain, err)
		}
		f, err := get(n, dsv.ReadOptions{})
		value(t, "afterwards", f, err, "new", 2)
	})
}

func TestAnObjectIsNotNewAtANodeThatIsBehind(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.DelayLog(1, 300*time.Millisecond)
		write := func(n *core.Node, key, text string, ifNew bool) {
			p := path(key)
			op := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(`{"value":"` + text + `"}`)), JSON: true}
			plain := gateway.PlainForm{Value: dsv.SecretOf([]byte(text)), IfNew: ifNew}
			_, _, err := n.Gateway.Secrets.WriteEntry(t.Context(), n.Session(), p.NS, op, plain, gateway.Meta{})
			c.Must(err)
		}
		write(c.Nodes[0], "K", "old", false)
		write(c.Nodes[1], "K", "new", true)
		f, err := get(c.Nodes[0], dsv.ReadOptions{})
		value(t, "afterwards", f, err, `{"value":"new"}`, 2)
	})
}
