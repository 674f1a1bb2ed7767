// Package divergence detects whether members disagree about the log, and reports that as a finding. A node compares
// what it learns from gossip and from its peers, and dsvctl status compares the members' own responses.
//
// Neither side is declared right. After machines were rolled back to disk snapshots, the larger side is the one that
// lacks records.
package divergence

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// Stance says how a member's copy relates to the log that it reads. Gossip carries the numbers, so they never change.
type Stance uint32

// The stances.
const (
	Unknown Stance = iota // It has not reported, and is ignored.
	Follows               // It accepts the current log as the continuation of its copy.
	Waits                 // It has no log to follow, for a reason that contradicts nobody.
	Lost                  // It has applied records that the log no longer has.
	Refuses               // It has stopped, because the log or other members contradict its copy.
)

// Copy is what is known of one member's copy of the log.
type Copy struct {
	Node       dsv.NodeID
	Generation int // of its log
	Stance     Stance
	Differing  []dsv.NodeID // the members that have a different digest at the same offset
}

// Compare returns the most basic disagreement among copies, or nil. Members that merely lag agree, and so do members
// that all find the log damaged.
func Compare(copies []Copy) *health.Finding {
	newest := 0
	for _, c := range copies {
		if c.Stance != Unknown {
			newest = max(newest, c.Generation)
		}
	}
	onNewest := func(stance Stance) []dsv.NodeID {
		return nodesWhere(copies, func(c Copy) bool { return c.Generation == newest && c.Stance == stance })
	}

	// A member that waits on an earlier log is about to follow the new one, or has a finding of its own.
	earlier := nodesWhere(copies, func(c Copy) bool { return c.Generation < newest && c.Stance == Follows })
	if earlier != nil {
		later := nodesWhere(copies, func(c Copy) bool { return c.Generation == newest && c.Stance != Unknown })
		return newDisagreement("a rebuild or move of the log is known to %s, but not to %s", later, earlier)
	}
	following := onNewest(Follows)
	if lost := onNewest(Lost); lost != nil && following != nil {
		return newDisagreement("records that were applied on %s are missing from the log that is followed by %s", lost, following)
	}
	if refusing := onNewest(Refuses); refusing != nil && following != nil {
		return newDisagreement("the log is refused by %s, and followed by %s", refusing, following)
	}
	for _, c := range copies {
		if len(c.Differing) > 0 {
			return newDisagreement("at the same offset, the records on %s differ from those on %s", c.Differing, []dsv.NodeID{c.Node})
		}
	}
	return nil
}

func nodesWhere(copies []Copy, match func(Copy) bool) (nodes []dsv.NodeID) {
	for _, c := range copies {
		if match(c) {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// newDisagreement returns a finding whose subject has the members on both sides.
func newDisagreement(format string, one, other []dsv.NodeID) *health.Finding {
	f := health.MembersDisagree.Newf("the nodes disagree about the log: "+format, Names(one), Names(other))
	return f.About(Names(slices.Concat(one, other)), "")
}

// Names lists nodes as the subject of a finding does.
func Names(nodes []dsv.NodeID) string {
	var names []string
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		names = append(names, string(node))
	}
	return strings.Join(names, ", ")
}
