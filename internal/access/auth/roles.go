package auth

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// MaxRoles is the most roles of one token or binding.
const MaxRoles = 16

// RoleRef refers to a role of a token or a binding. It does not match a later role of the same name.
type RoleRef struct {
	Name string
	ID   string // "" until the setting has been applied
}

// roleRecord is a token or a binding as its setting stores it.
type roleRecord interface {
	GetRole() string
	GetRoleId() string
	GetRoles() []string
	GetRoleIds() []string
}

// RolesOf returns the roles of a metapb.Token or a metapb.Binding. If the single role is set, it ignores the list, as
// nodes below format.SeveralRoles do.
func RolesOf(m roleRecord) []RoleRef {
	if m.GetRole() != "" {
		return []RoleRef{{Name: m.GetRole(), ID: m.GetRoleId()}}
	}
	var refs []RoleRef
	for i, name := range m.GetRoles() {
		ref := RoleRef{Name: name}
		if i < len(m.GetRoleIds()) {
			ref.ID = m.GetRoleIds()[i]
		}
		refs = append(refs, ref)
	}
	return refs
}

// RoleNames returns the names of roles.
func RoleNames(refs []RoleRef) []string {
	return lists.Map(refs, func(r RoleRef) string { return r.Name })
}

// SoleElement returns the element of a list that has exactly one, and "" otherwise. It fills the fields that name a
// single role.
func SoleElement(list []string) string {
	if len(list) != 1 {
		return ""
	}
	return list[0]
}

// sortedSet sorts names and removes duplicates, so that a setting does not depend on how they were given.
func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func checkRoles(refs []RoleRef) error {
	if len(refs) == 0 {
		return dsv.Invalid("role", "is missing")
	}
	if len(refs) > MaxRoles {
		return dsv.Invalid("role", fmt.Sprintf("is given %d times, and %d is the most: put the rules into fewer roles", len(refs), MaxRoles))
	}
	for i, ref := range refs {
		if err := CheckName("role", ref.Name); err != nil {
			return err
		}
		if i > 0 && refs[i-1].Name >= ref.Name {
			return dsv.Invalid("roles", "must be sorted, and each be named once")
		}
	}
	return nil
}

// HasAnyRole reports whether at least one of the roles exists.
func (p *Policy) HasAnyRole(refs []RoleRef) bool {
	return slices.ContainsFunc(refs, func(r RoleRef) bool { return p.Role(r.ID) != nil })
}

// DeletedRoles returns the names of those roles that no longer exist.
func (p *Policy) DeletedRoles(refs []RoleRef) []string {
	return lists.FilterMap(refs, func(r RoleRef) (string, bool) { return r.Name, p.Role(r.ID) == nil })
}

// addRoles gives the caller the rights of roles, with values for their variables.
func (c *Caller) addRoles(policy *Policy, refs []RoleRef, values map[string]string) {
	earlier := c.Rights // Another binding may have given the same.
	c.Rights = slices.Grow(c.Rights, len(refs))
	if len(c.Rights) == 0 {
		if c.group = policy.group(refs); c.group != nil {
			for _, set := range c.group.sets {
				c.Rights = append(c.Rights, set.Fill(values))
			}
			return
		}
	}
	for _, ref := range refs {
		if slices.ContainsFunc(earlier, func(s RuleSet) bool { return s.RoleID == ref.ID && maps.Equal(s.values, values) }) {
			continue
		}
		if role := policy.Role(ref.ID); role != nil {
			c.Rights = append(c.Rights, role.RuleSet().Fill(values))
		} else {
			c.deletedRoles = append(c.deletedRoles, ref.Name)
		}
	}
}

// RoleNames returns the sorted names of the caller's roles. It leaves out the deleted ones, unless there are no others.
func (c *Caller) RoleNames() []string {
	if c.lostAllRoles() {
		return sortedSet(c.deletedRoles)
	}
	return sortedSet(lists.FilterMap(c.Rights, func(s RuleSet) (string, bool) { return s.Role, s.Role != "" }))
}

func (c *Caller) lostAllRoles() bool { return len(c.Rights) == 0 && len(c.deletedRoles) > 0 }
