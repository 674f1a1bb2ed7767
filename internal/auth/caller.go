package auth

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// Caller is an authenticated caller, with its rights at one revision of the settings. A nil or zero Caller
// may do nothing.
type Caller struct {
	ID              string // "token:<id>" or "login:<hash>", as records carry it
	Account         string // what limits count for: the ID of a token, or "binding:<id>" for all logins of a binding
	Name            string // for people
	Revision        uint64 // of the settings that authenticated the caller
	Role            string // the name of the role that the rules come from, or ""
	Issuer, Binding string // their names for a login, or ""
	ExpiresMicros   int64  // 0 = never
	Rules           []Rule // shared, so nobody may change them
}

// ErrDenied refuses a caller who lacks a right. It names nothing, and is the same whether a secret exists or not.
var ErrDenied = dsv.E(dsv.KindDenied, dsv.CodeDenied, "this token lacks the right for this operation in this namespace")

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
	if !c.VerbsIn(ns).Has(v) {
		return ErrDenied
	}
	return nil
}

// VerbsIn returns all verbs that the caller has in a namespace.
func (c *Caller) VerbsIn(ns dsv.Namespace) Verb { return c.verbsUnder(Prefix{ns: ns}) }

// AllowObserve returns nil if the caller may see the state of the cluster, which belongs to no namespace.
func (c *Caller) AllowObserve() error {
	for _, r := range c.rules() {
		if r.Verbs.Has(Observe) {
			return nil
		}
	}
	return dsv.E(dsv.KindDenied, dsv.CodeAdministration,
		fmt.Sprintf("%v lacks the right observe, which is needed to look at the cluster; "+
			"an administrator can make a token that has it: dsvctl token create", c))
}

// Below returns prefixes that cover exactly those namespaces under a prefix in which the caller has v.
func (c *Caller) Below(v Verb, under Prefix) []Prefix {
	if c.verbsUnder(under).Has(v) {
		return []Prefix{under}
	}
	var list []Prefix
	for _, r := range c.rules() {
		if under.contains(r.Prefix) && c.verbsUnder(r.Prefix).Has(v) && !slices.Contains(list, r.Prefix) {
			list = append(list, r.Prefix)
		}
	}
	return list
}

// verbsUnder returns the verbs that the caller has in every namespace under a prefix.
func (c *Caller) verbsUnder(p Prefix) Verb {
	var verbs Verb
	for _, r := range c.rules() {
		if r.Prefix.contains(p) {
			verbs |= r.Verbs
		}
	}
	return verbs & AllVerbs
}

func (c *Caller) rules() []Rule {
	if c == nil {
		return nil
	}
	return c.Rules
}

// String names the caller in a message.
func (c *Caller) String() string {
	switch {
	case c == nil:
		return "this token"
	case c.Role != "":
		return fmt.Sprintf("%s (%s, role %s)", c.Name, c.ID, c.Role)
	}
	return fmt.Sprintf("%s (%s)", c.Name, c.ID)
}

// Describe is what callers see of themselves.
func (c *Caller) Describe() dsv.Identity {
	return dsv.Identity{
		Caller:  c.ID,
		Name:    c.Name,
		Role:    c.Role,
		Issuer:  c.Issuer,
		Binding: c.Binding,
		Rules:   describeRules(c.Rules),
		Expires: dsv.TimeOf(c.ExpiresMicros),
	}
}
