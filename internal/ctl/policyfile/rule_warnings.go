package policyfile

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Check finds what may not work as it looks in an item. It finds a binding's roles in items.
type Check func(item Item, items []Item) []string

// RuleWarnings is the Check for what grants no more than it seems to, and perhaps less.
func RuleWarnings(item Item, items []Item) []string {
	switch value := item.Value.(type) {
	case dsv.Role:
		return auth.RoleOf(value).Warnings()
	case dsv.Binding:
		return unfilledVariableWarnings(value, rolesNamed(value.Roles, items))
	}
	return nil
}

// Leaks is the Check for what grants more than it seems to.
func Leaks(item Item, items []Item) []string {
	switch value := item.Value.(type) {
	case dsv.Role:
		return auth.RoleOf(value).Leaks()
	case dsv.Issuer:
		return audienceLeaks(value)
	case dsv.Binding:
		if item.IsTemporary() { // It has one role and one exact name, and admits nobody.
			return nil
		}
		roles := rolesNamed(value.Roles, items)
		return slices.Concat(
			falseExclusions(value),
			jobClaims(value.Claims).gitHubLeaks(),
			jobClaims(value.Claims).gitLabLeaks(),
			unusedVariables(value, roles),
			auth.JointLeaks(roles),
			auth.EveryPodLeaks(value, roles),
		)
	}
	return nil
}

// JointLeaks reports the exceptions in the named roles that another of those roles undoes. It finds the roles in items.
func JointLeaks(names []string, items []Item) []string {
	return auth.JointLeaks(rolesNamed(names, items))
}

// Added returns what the check finds among the items after a change, and has not found before it. It looks at the wanted
// items, and at the bindings that need them.
func (check Check) Added(before, after, wanted []Item) (found []string) {
	old, replaced := byRef(before), byRef(wanted)
	isReplaced := func(r Ref) bool { return replaced[r].Ref == r }
	for _, item := range after {
		if item.Orphan || !isReplaced(item.Ref) && !slices.ContainsFunc(item.Needs, isReplaced) {
			continue
		}
		var known []string
		if last := old[item.Ref]; !last.Orphan {
			known = check(last, before)
		}
		for _, text := range check(item, after) {
			if !slices.Contains(known, text) {
				found = append(found, fmt.Sprintf("%v: %s", item.Ref, text))
			}
		}
	}
	return found
}

// Merge returns the wanted items, and those of current that they do not replace.
func Merge(current, wanted []Item) []Item {
	replaced := byRef(wanted)
	isReplaced := func(i Item) bool { return replaced[i.Ref].Ref == i.Ref }
	return append(slices.DeleteFunc(slices.Clone(current), isReplaced), wanted...)
}

func rolesNamed(names []string, items []Item) (roles []*auth.Role) {
	for i := range items {
		if item := &items[i]; item.Type == auth.RoleType && slices.Contains(names, item.Path) {
			roles = append(roles, auth.RoleOf(item.Value.(dsv.Role)))
		}
	}
	return roles
}
