package auth

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
)

// CallerOf returns the caller of a chain whose signatures are verified, with those of its root's current rights that
// every link keeps. The error is KindUnauthenticated: the token is past its hard expiry, or a setting has revoked it.
// CallerOf does not know the renewals, so the caller must check whether a renewable token has expired earlier.
func (s *TokenSet) CallerOf(c *Chain, nowMicros int64) (*Caller, error) {
	caller, err := s.rootCaller(c, nowMicros)
	if err != nil {
		return nil, err
	}
	for _, l := range c.Links {
		if !l.Narrowing.IsZero() {
			caller = caller.Narrowed(l.Narrowing)
		}
	}
	return caller, nil
}

// Narrowed returns the caller of a child that keeps only some of c's rights.
func (c *Caller) Narrowed(n Narrowing) *Caller {
	child := *c
	child.Rights = nil
	for _, set := range c.Rights {
		if len(n.RoleIDs) > 0 && !slices.Contains(n.RoleIDs, set.RoleID) {
			continue
		}
		if n.Verbs != 0 {
			set = set.Keep(n.Verbs)
		}
		if !n.Namespace.IsZero() {
			set = set.within(n.Namespace)
			child.group = nil // Its index is for the parent's rules.
		}
		child.Rights = append(child.Rights, set)
	}
	return &child
}

// Narrowing returns the Narrowing for a child of c that is to have only the roles, verbs and namespace that r names. An
// empty list means all, including those that c gains later. The error is KindInvalid, and names what c lacks.
func (c *Caller) Narrowing(r dsv.ChildRequest, level format.Level) (n Narrowing, err error) {
	for _, name := range r.Roles {
		i := slices.IndexFunc(c.Rights, func(set RuleSet) bool { return set.Role == name && set.RoleID != "" })
		if i < 0 {
			return n, dsv.Invalid("roles", fmt.Sprintf("has %.80q, which is not a role of %v: "+
				"a child token cannot have more rights than its parent", name, c))
		}
		n.RoleIDs = append(n.RoleIDs, c.Rights[i].RoleID)
	}
	slices.Sort(n.RoleIDs)
	n.RoleIDs = slices.Compact(n.RoleIDs)
	if len(n.RoleIDs) > MaxRoles {
		return n, dsv.Invalid("roles", fmt.Sprintf("must be at most %d", MaxRoles))
	}
	if n.Verbs, err = ParseVerbs(r.Verbs); err != nil {
		return n, err
	}
	if n.Namespace = r.Namespace; !n.Namespace.IsZero() {
		if err := level.Require(format.ChildScope, "namespace"); err != nil {
			return n, err
		}
		if len(c.Narrowed(n).Rules()) == 0 {
			return n, dsv.Invalid("namespace", "is one in which none of the child's rules allows anything: "+
				"a child token cannot have more rights than its parent")
		}
	}
	lacking := n.Verbs
	for _, rule := range c.Narrowed(n).Rules() {
		lacking &^= rule.Verbs
	}
	if lacking != 0 {
		return n, dsv.Invalid("verbs", fmt.Sprintf("has %v, which none of the child's rules allows: "+
			"a child token cannot have more rights than its parent", lacking))
	}
	return n, nil
}
