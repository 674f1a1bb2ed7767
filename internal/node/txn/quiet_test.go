package txn_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Two holders restart while a partition is quiet. They learn the time of its
// log from its newest record, and so does a node that ran on: a write by that
// node must find them at one time, however long the quiet lasted.
func TestWriteAfterAQuietTimeAndRestarts(t *testing.T) {
	for _, quiet := range []time.Duration{12 * time.Second, 3 * time.Minute} {
		t.Run(quiet.String(), func(t *testing.T) {
			bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
				busy := "busy"
				for meta.PartitionOf(core.Path(busy, "K").NS, 2) == meta.PartitionOf(core.Path("app", "K").NS, 2) {
					busy += "x"
				}
				warm(t, c, 2)
				time.Sleep(quiet)
				for _, n := range c.Nodes[:2] {
					n.Stop()
					n.Start()
					n.Ready()
				}
				other := request(c, "K", "v")
				other.NS = core.Path(busy, "K").NS
				refused := 0
				for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(500 * time.Millisecond) {
					if _, err := run(c.Nodes[2], 4*time.Second, other); err != nil {
						t.Fatalf("in a busy partition: %v", err)
					}
					_, err := run(c.Nodes[2], 4*time.Second, request(c, "K", "v"))
					if err == nil {
						break
					}
					if refused++; refused == 1 {
						t.Logf("first refusal: %v", err)
					}
				}
				if refused > 0 {
					t.Errorf("%d writes in a row were refused", refused)
				}
			})
		})
	}
}
