package gatewayenv_test

import (
	"context"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// beforeWrite lets something happen just before a file uses up its idempotency key.
type beforeWrite struct {
	*gateway.Secrets
	do func()
}

func (b beforeWrite) Write(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, m gateway.Meta) (dsv.Written, error) {
	b.do()
	return b.Secrets.Write(ctx, s, ns, op, m)
}

func TestAnUnchangedFileSparesASecretThatHasTakenTheName(t *testing.T) {
	for _, when := range []string{"before the confirmation", "before the write"} {
		bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
			n, p := c.Nodes[0], path("K")
			put(t, n, "K", "mine")
			replace := sync.OnceFunc(func() {
				_, err := n.Gateway.Secrets.Write(ctx, n.Session(), p.NS, dsv.Op{Kind: dsv.OpPurge, Key: p.Key}, gateway.Meta{})
				c.Must(err)
				put(t, n, "K", "theirs")
			})
			var secrets gatewayenv.Secrets = overtaken{n.Gateway.Secrets, replace}
			if when == "before the write" {
				secrets = beforeWrite{n.Gateway.Secrets, replace}
			}
			_, err := gatewayenv.Process(ctx, secrets, n.Session(), request(dsv.EnvRequest{Text: []byte(`K=enc("mine")`)}, "k"))
			kind(t, when, err, dsv.KindConflict)
			if found, err := get(n, "K"); err != nil || string(found.Value.Reveal()) != "theirs" {
				t.Errorf("%s: the other secret is %q (%v)", when, found.Value.Reveal(), err)
			}
		})
	}
}
