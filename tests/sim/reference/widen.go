package reference

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

// keepPasses gives a binding of level 6 the oldest revision whose passes count, if it only widens the item old.
func (m *Machine) keepPasses(b *metapb.Binding, old *metapb.PolicyItem) {
	b.OldestRevision = 0
	if old == nil {
		return
	}
	before, after := withRoleList(old.GetBinding()), withRoleList(b)
	if m.takesAway(before, after) || !m.takesAway(after, before) {
		return
	}
	b.Role, b.RoleId = "", ""
	b.Roles, b.RoleIds = after.Roles, after.RoleIds
	b.Variables = after.Variables
	b.MaxTtlS = after.MaxTtlS
	b.Periodic = after.Periodic
	b.OldestRevision = cmp.Or(before.OldestRevision, old.Revision)
}

// withRoleList returns what counts of a binding, with a single role as a list.
func withRoleList(b *metapb.Binding) *metapb.Binding {
	if b.Role == "" {
		return b
	}
	return &metapb.Binding{
		IssuerId: b.IssuerId, Roles: []string{b.Role}, RoleIds: []string{b.RoleId},
		Audiences: b.Audiences, Conditions: b.Conditions, NameClaim: b.NameClaim, TtlS: b.TtlS, MaxAgeS: b.MaxAgeS,
	}
}

// takesAway reports whether a change of a binding could refuse a JWT, rename its caller, or give it less.
func (m *Machine) takesAway(from, to *metapb.Binding) bool {
	loses := func(had, has []string) bool {
		return slices.ContainsFunc(had, func(v string) bool { return !slices.Contains(has, v) })
	}
	accepted := map[string][]string{}
	for _, c := range from.Conditions {
		accepted[c.Claim] = c.Values
	}
	for _, c := range to.Conditions {
		if values, bound := accepted[c.Claim]; !bound || loses(values, c.Values) {
			return true
		}
	}
	if m.config.Level >= 9 && loses(strangersEvents(from), strangersEvents(to)) {
		return true
	}
	had, has := m.timesOf(from), m.timesOf(to)
	for i := range had {
		if has[i] < had[i] {
			return true
		}
	}
	sameVariable := func(a, b *metapb.Binding_Variable) bool { return a.Name == b.Name && a.Claim == b.Claim }
	return from.IssuerId != to.IssuerId ||
		cmp.Or(from.NameClaim, "sub") != cmp.Or(to.NameClaim, "sub") ||
		!slices.EqualFunc(from.Variables, to.Variables, sameVariable) ||
		loses(from.Audiences, to.Audiences) ||
		loses(from.RoleIds, to.RoleIds)
}

// strangersEvents returns the events that a binding admits only because it names them.
func strangersEvents(b *metapb.Binding) (events []string) {
	insiders := strings.Fields(`push create delete release merge_group schedule workflow_dispatch repository_dispatch
		registry_package page_build branch_protection_rule label milestone public`)
	for _, c := range b.Conditions {
		for _, value := range c.Values {
			if strings.TrimPrefix(c.Claim, "/") == "event_name" && !strings.Contains(value, "*") && !slices.Contains(insiders, value) {
				events = append(events, value)
			}
		}
	}
	return events
}

// timesOf returns the seconds until a pass's first and hard expiry, and the greatest age of a JWT.
func (m *Machine) timesOf(b *metapb.Binding) [3]int64 {
	life, age := b.TtlS, int64(math.MaxInt64)
	if b.Periodic {
		life = math.MaxInt64
	}
	if m.items["issuer:"+b.IssuerId].GetIssuer().GetKind() == "kubernetes" {
		age = 7200
	}
	return [3]int64{b.TtlS, cmp.Or(b.MaxTtlS, life), cmp.Or(b.MaxAgeS, age)}
}
