package replica_test

import (
	"testing"

	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

// An asker has to wait for a change of its secret that it lacks, and for no other record.
func TestFetchNamesOnlyWhatTheAskerNeeds(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		changed := c.Begin("app", create("K", "v")).PrepareAndCommit()
		last := c.Begin("app", create("OTHER", "v")).PrepareAndCommit()
		n.Applied(0, last)
		for next := range last + 3 {
			a, err := n.Rep.Shards.Fetch(t.Context(), replica.FetchRequest{Path: core.Path("app", "K"), Next: next})
			c.Must(err)
			if a.Decided < changed || a.Decided > max(changed, next-1) {
				t.Errorf("an asker before %d is told %d; the secret changed at %d", next, a.Decided, changed)
			}
		}
	})
}
