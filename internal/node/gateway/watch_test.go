package gateway_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A watcher misses no change, whichever node it asks next, also one that has restarted.
func TestChanges(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var from *dsv.Position
		next := func(n *core.Node, want string) {
			t.Helper()
			got, err := n.Gateway.Watches.Changes(ctx, n.Session(), path("K").NS, "", from)
			changes := lists.Map(got.Changes, func(n dsv.Name) []any { return []any{n.Key, n.Version, n.Deleted} })
			if from = &got.Position; err != nil || fmt.Sprint(changes) != want {
				t.Fatalf("%v, %v; want %s", got.Changes, err, want)
			}
		}
		n := c.Nodes[0]
		put(t, n, "OLD", "1")
		next(n, "[]")
		_, err := n.Put(core.Path("app/below", "K"), "1")
		c.Must(err)
		next(n, "[]")
		put(t, n, "A", "1")
		put(t, n, "B", "1")
		put(t, n, "A", "2")
		_, err = send(n, dsv.OpDelete, n.Session(), request{Path: path("OLD")})
		c.Must(err)
		c.Nodes[1].Stop()
		c.Nodes[1].Start()
		c.Nodes[1].Ready()
		next(c.Nodes[1], "[[B 1 false] [A 2 false] [OLD 1 true]]")
		next(c.Nodes[2], "[]")

		c.CutLog(2)
		time.Sleep(time.Minute)
		put(t, n, "C", "1")
		_, err = c.Nodes[2].Gateway.Watches.Changes(ctx, c.Nodes[2].Session(), path("K").NS, "", from)
		kind(t, "a node that cannot read the log", err, dsv.KindUnavailable)
		c.HealLog(2)
		next(n, "[[C 1 false]]")
	})
}
