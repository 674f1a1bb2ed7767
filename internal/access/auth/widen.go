package auth

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Widens reports whether the row of a binding admits or gives more than its last one, and nothing less. The passes from
// the revision oldest on survive such an update. Nodes use this rule when they apply the log, so changing it needs a
// new format level.
func Widens(row, last *metapb.PolicyItem, issuerKind string, level format.Level) (oldest uint64, widens bool) {
	after, err := parseBinding(row)
	if err != nil {
		return 0, false
	}
	before, err := parseBinding(last)
	if err != nil {
		return 0, false
	}
	issuer := &Issuer{Kind: issuerKind}
	return before.OldestRevision, after.includes(before, issuer, level) && !before.includes(after, issuer, level)
}

// includes reports whether b admits every JWT that other does, as the same caller, with no fewer roles and for no less time.
func (b *Binding) includes(other *Binding, issuer *Issuer, level format.Level) bool {
	isStricter := func(c Condition) bool {
		return !slices.ContainsFunc(other.Conditions, func(o Condition) bool {
			return o.Claim == c.Claim && containsAll(c.Values, o.Values)
		})
	}
	sameCallers := b.IssuerID == other.IssuerID && b.nameClaim() == other.nameClaim() && slices.Equal(b.Variables, other.Variables)
	_, losesEvent := b.firstUnnamed(other.namedEvents(), level)
	admitsAll := containsAll(b.Audiences, other.Audiences) &&
		!losesEvent &&
		!slices.ContainsFunc(b.Conditions, isStricter) &&
		cmp.Or(b.AgeLimit(issuer), never) >= cmp.Or(other.AgeLimit(issuer), never)
	lastsAsLong := b.TTL >= other.TTL && b.longest() >= other.longest()
	return sameCallers && admitsAll && lastsAsLong && containsAll(b.Roles, other.Roles)
}

// acceptsRevision reports whether passes that the binding issued at the given revision are still valid.
func (b *Binding) acceptsRevision(revision uint64) bool {
	return b.OldestRevision <= revision && revision <= b.Revision
}

func containsAll[T comparable](list, wanted []T) bool {
	return !slices.ContainsFunc(wanted, func(v T) bool { return !slices.Contains(list, v) })
}
