package unseal

import (
	"fmt"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/custodian"
)

// MemberNotes says how the members differ from the nodes in a key's file, and what the custodian needs.
func MemberNotes(s custodian.Survey) []string {
	const advice = "Ask the operators for the current people/cluster.yaml, and give it with --cluster."
	var notes []string
	for _, id := range s.Removed {
		notes = append(notes, fmt.Sprintf("the members have changed: %s was removed, and gets no share", id))
	}
	for _, id := range s.Added {
		notes = append(notes, fmt.Sprintf("the members have changed: %s is new, and is asked too", id))
	}
	for _, id := range s.Moved {
		notes = append(notes, fmt.Sprintf("the members have changed: %s is asked at its new address", id))
	}
	for _, id := range s.Unconfirmed {
		notes = append(notes, fmt.Sprintf("the members may have changed: too few nodes confirm %s, so it is not asked. %s", id, advice))
	}
	reached := lists.Count(s.Nodes, func(l custodian.NodeStatus) bool { return l.Reached })
	if len(notes) == 0 && 2*reached <= len(s.Nodes) {
		notes = append(notes, "too few nodes answer. If they are running, the members may have changed. "+advice)
	}
	return notes
}

// State describes for a custodian whether a node is sealed, and what it waits for.
func State(l custodian.NodeStatus) string {
	switch {
	case !l.Reached:
		return "?"
	case !l.Sealed:
		return "has its root key"
	case l.SharesNeeded == 0 || !l.ShareValid && l.Problem != "":
		return "sealed"
	case l.SharesNeeded == 1:
		return "sealed, needs 1 more key custodian"
	}
	return fmt.Sprintf("sealed, needs %d more key custodians", l.SharesNeeded)
}
