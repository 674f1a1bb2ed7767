package coordinator_test

import (
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/tests/core"
)

// A job with a fixed idempotency key has lost many races. Once the others are quiet, it must get through.
func TestTheKeyOfAFileOutlastsRefusals(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, i := c.Nodes[0], 0
		run := func(other func()) error {
			_, err := envfile.Process(ctx, between{n.Coord, other}, n.Session(), path("K").NS, dsv.EnvRequest{Text: []byte("A=enc(\"a\")\nU=secret(U)\n")}, coordinator.Meta{IdempotencyKey: "k"})
			return err
		}
		put(t, n, "U", "0")
		for range 9 {
			kind(t, "busy", run(func() { i++; put(t, n, "U", fmt.Sprint(i)) }), dsv.KindPrecondition)
		}
		c.Must(run(func() {}))
	})
}
