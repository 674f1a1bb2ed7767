package auth

import (
	"slices"

	"github.com/dsvault/dsv"
)

// Caller is an authenticated caller, with its rights at one revision of the settings. A nil or zero Caller
// may do nothing.
type Caller struct {
	ID       string // "token:<id>", as records carry it
	Revision uint64 // of the settings that authenticated the caller

	grant *entry
}

// ErrDenied refuses a caller who lacks a right. It names nothing, and is the same whether a secret exists or not.
var ErrDenied = dsv.E(dsv.KindDenied, dsv.CodeDenied, "this token lacks the right for this operation in this namespace")

var errNoObserve = dsv.E(dsv.KindDenied, dsv.CodeAdministration,
	"this token lacks the right observe, which is needed to look at the cluster; "+
		"an administrator can make one that has it: dsvctl token create")

// Allow returns nil if the caller has every verb of v on the secret key in ns, and [ErrDenied] otherwise.
// It never allows [Admin].
func (c *Caller) Allow(v Verb, ns dsv.Namespace, key dsv.Key) error {
	if key.IsZero() {
		return ErrDenied
	}
	return c.AllowNamespace(v, ns)
}

// AllowNamespace is Allow for the namespace ns and all its secrets, as a list or a watch needs it.
func (c *Caller) AllowNamespace(v Verb, ns dsv.Namespace) error {
	if v&^AllVerbs != 0 || !c.has(v) {
		return ErrDenied
	}
	if slices.ContainsFunc(c.grant.Prefixes, func(p Prefix) bool { return p.Covers(ns) }) {
		return nil
	}
	return ErrDenied
}

// AllowObserve returns nil if the caller may see the state of the cluster, which belongs to no namespace.
func (c *Caller) AllowObserve() error {
	if !c.has(Observe) {
		return errNoObserve
	}
	return nil
}

// Below returns prefixes that cover exactly those namespaces under a prefix in which the caller has v.
func (c *Caller) Below(v Verb, under Prefix) []Prefix {
	if !c.has(v) {
		return nil
	}
	var list []Prefix
	for _, p := range c.grant.Prefixes {
		if p.all || p.Covers(under.ns) {
			return []Prefix{under}
		}
		if under.Covers(p.ns) {
			list = append(list, p)
		}
	}
	return list
}

// has reports whether the caller has every verb of v in some namespace.
func (c *Caller) has(v Verb) bool {
	return c != nil && c.grant != nil && c.grant.Verbs.Has(v)
}
