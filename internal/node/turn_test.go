package node

import (
	"slices"
	"testing"
	"time"
)

// Whenever a new log appears, no two of five nodes restart for it within the same second.
func TestNodesTakeTurns(t *testing.T) {
	members := []Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4"}, {ID: "n5"}}
	for ms := range 5000 {
		now := time.UnixMilli(1_800_000_000_000 + int64(ms))
		var at []time.Duration
		for _, m := range members {
			n := &Node{cfg: Config{Members: members}}
			n.cfg.Node.ID = m.ID
			at = append(at, n.turn(now))
		}
		slices.Sort(at)
		for i, d := range at {
			if d <= 0 || d > lookForLog || i > 0 && d-at[i-1] < time.Second {
				t.Fatalf("%d ms: the nodes look after %v", ms, at)
			}
		}
	}
}

// A new member reads CONFIGs that do not name it. It must not look for a log without a pause then.
func TestTurnOfANodeThatIsNoMemberYet(t *testing.T) {
	n := &Node{cfg: Config{Members: []Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}}}
	n.cfg.Node.ID = "n4"
	for d := time.Duration(0); d < lookForLog; d += 100 * time.Millisecond {
		if wait := n.turn(time.Unix(0, 0).Add(d)); wait <= 0 {
			t.Fatalf("at %v it waits for %v", d, wait)
		}
	}
}
