package sim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/history"
)

// identicalPaths are the secrets of identicalUpdates. No other client uses them, so they are not in the history.
var identicalPaths = []dsv.Path{pathOf("life/identical", "K"), pathOf("life/identical", "L")}

// identicalUpdates sends each of its values to three nodes at once, as separate requests of which some leave early. Some
// are batches, and some have an expiry of their own. The secrets have max_versions, so each value may make only one
// version of each (I17).
func (r *run) identicalUpdates(ctx context.Context) {
	rnd := r.random(94)
	limit := dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(3))}}
	for _, p := range identicalPaths {
		(&lifecycle{run: r, rnd: rnd}).insist(func(c *gateway.Gateway, s *gateway.Session) error {
			op := dsv.Op{Kind: dsv.OpSetMetadata, Key: p.Key, Metadata: &limit}
			_, err := c.Secrets.Write(r.ctx, s, p.NS, op, gateway.Meta{IdempotencyKey: "limit of " + p.Key.String()})
			return err
		})
	}
	for values := uint64(1); sleep.For(ctx, time.Duration(rnd.IntN(2000))*time.Millisecond); values++ {
		value := dsv.SecretOf(fmt.Appendf(nil, "identical%d is secret", values))
		replies := make([]reply, 3)
		var burst sync.WaitGroup
		for i := range replies {
			q := history.Request{NS: identicalPaths[0].NS}
			expires := pick(rnd, []dsv.Time{{}, {Time: time.Date(2200+rnd.IntN(50), 1, 1, 0, 0, 0, 0, time.UTC)}})
			for _, p := range identicalPaths[:1+rnd.IntN(2)] {
				q.Ops = append(q.Ops, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: value, Expires: expires})
			}
			at := pick(rnd, *r.asked.Load())
			m := gateway.Meta{IdempotencyKey: pick(rnd, []string{"", fmt.Sprint("identical-", values, "-", i)})}
			limit := pick(rnd, []time.Duration{3 * time.Second, 3 * time.Second, time.Duration(rnd.IntN(30_000)) * time.Microsecond})
			burst.Go(func() { replies[i] = r.ask(at, q, m, limit) })
		}
		burst.Wait()

		versions := map[string]uint64{}
		for _, got := range replies {
			for _, w := range got.written {
				if other := versions[w.Key]; w.Version > values || other != 0 && w.Version != other {
					r.t.Errorf("identical updates: value %d of %s has version %d, and another answer says %d", values, w.Key, w.Version, other)
				}
				versions[w.Key] = w.Version
				r.done.add("(identical update answered)")
			}
		}
	}
}
