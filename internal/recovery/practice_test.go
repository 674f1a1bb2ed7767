package recovery_test

import (
	"testing"

	"github.com/dsvault/dsv/tests/kit/core"
)

// The operator has signed a whole log for a restore that was only a practice. Nodes of the living cluster would drop
// their snapshots for it.
func TestTheLogOfAPracticeIsNotFollowed(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		write(c, "K", "v", c.Nodes...)
		m := begin(c, 0)
		m.otherKey = []byte("practice")
		m.fill(c, c.Nodes[0].Store)
		newest(c, 0)
		begin(c, 0).fill(c, c.Nodes[0].Store)
		newest(c, 2)
	})
}
