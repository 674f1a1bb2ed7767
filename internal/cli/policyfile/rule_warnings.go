package policyfile

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
)

// RuleWarnings tells of the rules and exceptions without effect in a role, or among the roles of a binding. It finds
// those roles in items.
func RuleWarnings(item Item, items []Item) []string {
	switch value := item.Value.(type) {
	case dsv.Role:
		return auth.RoleOf(value).Warnings()
	case dsv.Binding:
		return JointWarnings(value.Roles, items)
	}
	return nil
}

// JointWarnings tells which exceptions in the named roles another of them undoes. It finds the roles in items.
func JointWarnings(names []string, items []Item) []string {
	var roles []*auth.Role
	for _, item := range items {
		if role, ok := item.Value.(dsv.Role); ok && slices.Contains(names, role.Name) {
			roles = append(roles, auth.RoleOf(role))
		}
	}
	return auth.JointWarnings(roles)
}
