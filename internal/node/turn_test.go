package node

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/config"
)

// Whenever a new log appears, no two of five nodes restart for it within the same second.
func TestNodesTakeTurns(t *testing.T) {
	members := []config.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4"}, {ID: "n5"}}
	for ms := range 5000 {
		now := time.UnixMilli(1_800_000_000_000 + int64(ms))
		var at []time.Duration
		for _, m := range members {
			f := &logFollower{members: &membership{self: m.ID, initial: members}}
			at = append(at, f.untilNextSearch(now))
		}
		slices.Sort(at)
		for i, d := range at {
			if d <= 0 || d > searchInterval || i > 0 && d-at[i-1] < time.Second {
				t.Fatalf("%d ms: the nodes look after %v", ms, at)
			}
		}
	}
}

// A node that is no member yet waits as well.
func TestANewNodeWaitsForItsTurn(t *testing.T) {
	f := &logFollower{members: &membership{self: "n4", initial: []config.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}}}
	for ms := range 5000 {
		if d := f.untilNextSearch(time.UnixMilli(1_800_000_000_000 + int64(ms))); d <= 0 {
			t.Fatalf("%d ms: it looks after %v", ms, d)
		}
	}
}

// A node with an empty disk reads the first CONFIG first. If all of its members have left since, the node knows
// the address of none.
func TestATurnWithoutMembers(t *testing.T) {
	f := &logFollower{members: &membership{}}
	f.members.active.Store(new([]config.Member))
	if d := f.untilNextSearch(time.Now()); d <= 0 || d > searchInterval {
		t.Errorf("it looks after %v", d)
	}
}
