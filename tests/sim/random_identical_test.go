package sim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/server/gateway"
	"github.com/dsvault/dsv/tests/kit/history"
)

// identicalPath is the secret of identicalUpdates. No other client uses it, so it is not in the history.
var identicalPath = pathOf("life/identical", "K")

// identicalUpdates sends each of its values to three nodes at once, as separate requests of which some leave early. The
// secret has max_versions, so each value may make only one version.
func (r *run) identicalUpdates(ctx context.Context) {
	rnd := r.random(94)
	limit := dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(3))}}
	(&lifecycle{run: r, rnd: rnd}).insist(func(c *gateway.Gateway, s *gateway.Session) error {
		op := dsv.Op{Kind: dsv.OpSetMetadata, Key: identicalPath.Key, Metadata: &limit}
		_, err := c.Secrets.Write(r.ctx, s, identicalPath.NS, op, gateway.Meta{IdempotencyKey: "limit"})
		return err
	})
	for values := uint64(1); sleep.For(ctx, time.Duration(rnd.IntN(2000))*time.Millisecond); values++ {
		value := dsv.SecretOf(fmt.Appendf(nil, "identical%d is secret", values))
		q := history.Request{NS: identicalPath.NS, Ops: []dsv.Op{{Kind: dsv.OpPut, Key: identicalPath.Key, Value: value}}}
		replies := make([]reply, 3)
		var burst sync.WaitGroup
		for i := range replies {
			at := pick(rnd, *r.asked.Load())
			m := gateway.Meta{IdempotencyKey: pick(rnd, []string{"", fmt.Sprint("identical-", values, "-", i)})}
			limit := pick(rnd, []time.Duration{3 * time.Second, 3 * time.Second, time.Duration(rnd.IntN(30_000)) * time.Microsecond})
			burst.Go(func() { replies[i] = r.ask(at, q, m, limit) })
		}
		burst.Wait()

		var version uint64
		for _, got := range replies {
			for _, w := range got.written {
				if w.Version > values || version != 0 && w.Version != version {
					r.t.Errorf("identical updates: value %d of %v has version %d, and another answer says %d", values, identicalPath, w.Version, version)
				}
				version = w.Version
				r.done.add("(identical update answered)")
			}
		}
	}
}
