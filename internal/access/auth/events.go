package auth

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/format"
)

// A GitHub job runs on the default branch, and gets a JWT that says so, even if a stranger has started it with a comment
// or a pull request. The rule in this file keeps such jobs out. All nodes that endorse a login must decide alike, so
// changing it needs a new format level.

// EventClaim is the claim with the event that has started a GitHub job.
const EventClaim = "event_name"

// insiderEvents can be triggered only with the right to write to the repository. Any other event counts as one that
// strangers can trigger, and so does each that GitHub adds.
var insiderEvents = []string{
	"push", "create", "delete", "release", "merge_group", "schedule", "workflow_dispatch", "repository_dispatch",
	"registry_package", "page_build", "branch_protection_rule", "label", "milestone", "public",
}

// IsEventClaim reports whether a claim of a binding is [EventClaim], or the JSON pointer to it.
func IsEventClaim(claim string) bool { return strings.TrimPrefix(claim, "/") == EventClaim }

// MatchesInsiderEvent reports whether a value of a binding matches an event that it need not name.
func MatchesInsiderEvent(pattern string) bool {
	return slices.ContainsFunc(insiderEvents, func(event string) bool { return valueMatches(pattern, event) })
}

// UnnamedEvent returns the event of a JWT if strangers can trigger it and the binding does not name it. A wildcard names
// no event.
func (b *Binding) UnnamedEvent(claims map[string]any, level format.Level) (event string, found bool) {
	return b.firstUnnamed(ClaimValues(claims, EventClaim), level)
}

func (b *Binding) firstUnnamed(events []string, level format.Level) (event string, found bool) {
	if !level.Has(format.Events) {
		return "", false
	}
	for _, event := range events {
		if !slices.Contains(insiderEvents, event) && !slices.Contains(b.namedEvents(), event) {
			return event, true
		}
	}
	return "", false
}

func (b *Binding) namedEvents() (events []string) {
	for _, c := range b.Conditions {
		if IsEventClaim(c.Claim) {
			events = append(events, c.Values...)
		}
	}
	return slices.DeleteFunc(events, func(event string) bool { return strings.Contains(event, "*") })
}
