package policyfile

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
)

// RuleWarnings warns of rules that may not work as they look, in a role or as a binding grants them.
// It finds the binding's roles in items. For an issuer, it warns of what its audience does not protect.
func RuleWarnings(item Item, items []Item) []string {
	switch value := item.Value.(type) {
	case dsv.Role:
		return auth.RoleOf(value).Warnings()
	case dsv.Issuer:
		return audienceWarnings(value)
	case dsv.Binding:
		roles := rolesNamed(value.Roles, items)
		return slices.Concat(variableWarnings(value, roles), auth.JointWarnings(roles), auth.EveryPodWarnings(value, roles))
	}
	return nil
}

// JointWarnings warns of the exceptions in the named roles that another of those roles undoes. It finds the roles in items.
func JointWarnings(names []string, items []Item) []string {
	return auth.JointWarnings(rolesNamed(names, items))
}

// SideEffects returns the new warnings that the other bindings of a cluster get once the wanted items are stored.
func SideEffects(current, wanted []Item) (warnings []string) {
	replaced := byRef(wanted)
	isReplaced := func(r Ref) bool { return replaced[r].Ref == r }
	after := Merge(current, wanted)
	for _, item := range current {
		if item.Orphan || isReplaced(item.Ref) || !slices.ContainsFunc(item.Needs, isReplaced) {
			continue
		}
		before := RuleWarnings(item, current)
		for _, warning := range RuleWarnings(item, after) {
			if !slices.Contains(before, warning) {
				warnings = append(warnings, fmt.Sprintf("%v: %s", item.Ref, warning))
			}
		}
	}
	return warnings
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
