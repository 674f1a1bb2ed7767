package auth

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// This file has the limits of a prefix admin. Nodes use these rules when they apply the log, so changing them needs a
// new format level.

// OwnerOf returns the prefix in the name of a role or a binding, such as shop for shop:deploy. It is zero for a name
// without one.
func OwnerOf(name string) Prefix {
	prefix, _, hasPrefix := strings.Cut(name, ":")
	if !hasPrefix {
		return Prefix{}
	}
	ns, _ := dsv.ParseNamespace(prefix) // A malformed one is zero.
	return Prefix{ns: ns}
}

// Owns reports whether the name of a role or a binding begins with p, or with a prefix below p.
func (p Prefix) Owns(name string) bool { return p.contains(OwnerOf(name)) }

// checkManage is Validate for a grant with the verb manage.
func (g Grant) checkManage() error {
	switch {
	case g.Verbs != Manage:
		return dsv.Invalid("verbs", "combines manage with other rights: a prefix admin's token can have no others, so create a second token for them")
	case len(g.Prefixes) != 1 || g.Prefixes[0].all:
		return dsv.Invalid("prefixes", "must be one namespace for the manage right. The admin right is for all namespaces")
	}
	return nil
}

// withinOwner returns a parsed role or binding, unless it reaches outside of the prefix in its name.
func withinOwner[T interface{ checkOwner() error }](item T, err error) (T, error) {
	if err != nil {
		return item, err
	}
	return item, item.checkOwner()
}

// checkOwner refuses a role whose name has a prefix, and that grants anything outside of it.
func (r *Role) checkOwner() error {
	owner := OwnerOf(r.Name)
	if owner == (Prefix{}) {
		return nil
	}
	for i, rule := range r.Rules {
		switch {
		case !rule.Pattern.Within(owner):
			return dsv.Invalid("rules", fmt.Sprintf("of a role named %v:NAME must stay within %[1]v, and rule %d does not", owner, i+1))
		case rule.Verbs&Observe != 0:
			return dsv.Invalid("verbs", fmt.Sprintf("of rule %d have observe, which is for the whole cluster: no role named %v:NAME has it", i+1, owner))
		}
	}
	return nil
}

// checkOwner refuses a binding whose name has a prefix, and that gives a role from outside of it.
func (b *Binding) checkOwner() error {
	owner := OwnerOf(b.Name)
	if owner == (Prefix{}) {
		return nil
	}
	for _, role := range RoleNames(b.Roles) {
		if !owner.Owns(role) {
			return dsv.Invalid("role", fmt.Sprintf("of a binding named %v:NAME must be named %[1]v:NAME too, and is %s", owner, role))
		}
	}
	return nil
}

// Excess returns what a token has that a prefix admin of p cannot give, or "" if there is nothing.
func (g Grant) Excess(p Prefix) string {
	if beyond := g.Verbs & (SigningVerbs | Observe); beyond != 0 {
		return "the " + beyond.Names()[0] + " right"
	}
	for _, prefix := range g.Prefixes {
		switch {
		case prefix.all:
			return "all namespaces"
		case !p.contains(prefix):
			return "the prefix " + prefix.String()
		}
	}
	for _, role := range RoleNames(g.Roles) {
		if !p.Owns(role) {
			return "the role " + role
		}
	}
	return ""
}

// VerifySigner is [TokenSet.VerifyAdmin] for a setting, which a prefix admin may sign too. It returns the prefix that
// the setting must stay within. For an admin that is [Everything].
func (s *TokenSet) VerifySigner(id string, nowMicros int64, signed func(key []byte) bool) (Prefix, error) {
	if g, err := s.active(id, nowMicros); err == nil && g.Verbs == Manage && signed(g.Key[:]) {
		return g.Prefixes[0], nil
	}
	if err := s.VerifyAdmin(id, nowMicros, signed); err != nil {
		return Prefix{}, err
	}
	return Everything, nil
}
