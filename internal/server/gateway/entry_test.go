package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAPlainSecretStaysPlainAtANodeThatIsBehind(t *testing.T) {
	for _, level := range []uint32{meta.IfPlainLevel - 1, meta.IfPlainLevel} {
		bubble(t, core.Options{Level: level}, func(t *testing.T, c *core.Cluster) {
			n, slow, p := c.Nodes[0], c.Nodes[1], path("K")
			c.DelayLog(1, 300*time.Millisecond)
			put(t, n, "K", "old")
			op := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(`{"value":"new"}`)), JSON: true}
			_, wasPlain, err := slow.Gateway.Secrets.WriteEntry(t.Context(), slow.Session(), p.NS, op, dsv.SecretOf([]byte("new")), gateway.Meta{})
			if err != nil || !wasPlain {
				t.Fatalf("level %d: %v, %v", level, wasPlain, err)
			}
			f, err := get(n, dsv.ReadOptions{})
			value(t, "afterwards", f, err, "new", 2)
		})
	}
}
