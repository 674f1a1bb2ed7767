package auth

import (
	"slices"
	"strings"
	"sync"
)

const (
	// minGroup is the number of roles from which a shared index is faster than one for each role.
	minGroup = 3
	// maxGroups bounds the memory of a TokenSet's groups. Further lists of roles are decided role by role.
	maxGroups = 128
)

// roleGroup is a list of roles with one index. Without it, each node of a request would look up each role and walk its
// index, mostly outside the processor's caches.
type roleGroup struct {
	sets  []RuleSet
	index *ruleIndex // rule i of set n has the number n*MaxRules+i
}

// roleGroups caches the groups that callers have needed at one revision of the settings, by the ids of their roles.
type roleGroups struct {
	mu        sync.Mutex
	byRoleIDs map[string]*roleGroup
}

// group returns the group of some roles, or nil if they are few, one is deleted, or there is no room.
func (p *Policy) group(refs []RoleRef) *roleGroup {
	if len(refs) < minGroup {
		return nil
	}
	var ids strings.Builder
	ids.Grow(len(refs) * 2 * idBytes)
	for _, ref := range refs {
		ids.WriteString(ref.ID)
	}
	p.groups.mu.Lock()
	defer p.groups.mu.Unlock()
	if g := p.groups.byRoleIDs[ids.String()]; g != nil || len(p.groups.byRoleIDs) >= maxGroups {
		return g
	}
	if slices.ContainsFunc(refs, func(ref RoleRef) bool { return p.Role(ref.ID) == nil }) {
		return nil
	}
	g := &roleGroup{index: new(ruleIndex)}
	for n, ref := range refs {
		role := p.Role(ref.ID)
		g.sets = append(g.sets, role.RuleSet())
		g.index.add(role.Rules, n*MaxRules)
	}
	if p.groups.byRoleIDs == nil {
		p.groups.byRoleIDs = map[string]*roleGroup{}
	}
	p.groups.byRoleIDs[ids.String()] = g
	return g
}

// verbsOn uses the group's index for the leading sets, if these are the group's roles. It returns the verbs that they
// allow on a secret, and the sets that remain to be checked.
func (g *roleGroup) verbsOn(sets []RuleSet, secret glob) (verbs Verb, others []RuleSet) {
	if g == nil || len(sets) < len(g.sets) {
		return 0, sets
	}
	for i := range g.sets {
		if sets[i].index != g.sets[i].index { // A child may keep fewer roles.
			return 0, sets
		}
	}
	g.index.visit(secret, func(n int) { verbs |= sets[n/MaxRules].verbsOfRule(n%MaxRules, secret) })
	return verbs, sets[len(g.sets):]
}
