package auth

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Caller is an authenticated caller, with its rights at one revision of the settings. A nil or zero Caller
// may do nothing.
type Caller struct {
	ID            string    // "token:<id>" or "login:<hash>", as in log records and audit records
	Account       string    // the key for limits and budgets: the ID of a token, or "binding:<id>" for all logins of a binding
	Name          string    // for display
	Replica       string    // see ReplicaOf; "" if the token does not show one
	Revision      uint64    // of the settings that authenticated the caller
	Issuer        string    // the issuer's name for a login, or ""
	Bindings      []string  // the bindings' names for a login; the first determines the ID
	ExpiresMicros int64     // 0 = never
	Rights        []RuleSet // one for each role; the caller has their union
	EndToEnd      bool      // Its token, or the one at the root of its chain, is end-to-end.

	deletedRoles []string
	group        *roleGroup // an index for the leading elements of Rights, or nil
}

// ErrDenied refuses a caller who lacks a right. It names nothing, and is the same whether a secret exists or not.
var ErrDenied = dsv.E(dsv.KindDenied, dsv.CodeDenied, "this token lacks the right for this operation in this namespace")

// Allow returns nil if the caller has every verb of v on the secret key in ns, and [ErrDenied] otherwise.
// It never allows [Admin].
func (c *Caller) Allow(v Verb, ns dsv.Namespace, key dsv.Key) error {
	return deniedUnless(c.VerbsOn(dsv.Path{NS: ns, Key: key}).Has(v))
}

// AllowNamespace is Allow for every key that the namespace ns can have.
func (c *Caller) AllowNamespace(v Verb, ns dsv.Namespace) error {
	return deniedUnless(!ns.IsZero() && c.verbsOnAll(v, namespaceGlob(ns)).Has(v))
}

// AllowTree is Allow for every secret that can lie under a prefix.
func (c *Caller) AllowTree(v Verb, tree Prefix) error {
	return deniedUnless(tree != Prefix{} && c.verbsOnAll(v, tree.glob()).Has(v))
}

// AllowFetch is Allow for a fetch from a holder. A fetch without a key gets no shard, so it needs only one of the verbs
// on any secret in or below the namespace.
func (c *Caller) AllowFetch(v Verb, path dsv.Path) error {
	if path.Key.IsZero() {
		return deniedUnless(c.HasAnyUnder(v, PrefixOf(path.NS)))
	}
	return c.Allow(v, path.NS, path.Key)
}

func deniedUnless(allowed bool) error {
	if !allowed {
		return ErrDenied
	}
	return nil
}

// VerbsOn returns all verbs that the caller has on a secret.
func (c *Caller) VerbsOn(path dsv.Path) Verb {
	if c == nil || path.NS.IsZero() || path.Key.IsZero() {
		return 0
	}
	verbs, sets := c.group.verbsOn(c.Rights, secretGlob(path))
	for i := range sets {
		verbs |= sets[i].verbsOn(secretGlob(path))
	}
	return verbs
}

// HasAnyIn reports whether the caller has one of the verbs on some key of a namespace. Use it to decide whether a
// request may begin, never which secrets it may access.
func (c *Caller) HasAnyIn(v Verb, ns dsv.Namespace) bool {
	return !ns.IsZero() && c.overlaps(v, namespaceGlob(ns))
}

// HasAnyUnder is HasAnyIn for all namespaces under a prefix.
func (c *Caller) HasAnyUnder(v Verb, tree Prefix) bool {
	return tree != Prefix{} && c.overlaps(v, tree.glob())
}

func (c *Caller) overlaps(v Verb, g glob) bool {
	for p := range c.patterns(v) {
		if p.overlaps(g) {
			return true
		}
	}
	return false
}

// verbsOnAll returns those of the verbs that the caller has on every secret of g.
func (c *Caller) verbsOnAll(v Verb, g glob) Verb {
	var verbs Verb
	for verb := range v.each() {
		if coverAll(slices.Collect(c.patterns(verb)), g, maxCoverDepth) {
			verbs |= verb
		}
	}
	return verbs
}

// AllowObserve returns nil if the caller may see the state of the cluster, which belongs to no namespace.
func (c *Caller) AllowObserve() error {
	for range c.patterns(Observe) {
		return nil
	}
	return dsv.E(dsv.KindDenied, dsv.CodeAdministration,
		fmt.Sprintf("%v lacks the right observe, which is needed to look at the cluster; "+
			"an administrator can make a token that has it: dsvctl token create", c))
}

// Roots returns the prefixes, within under, that contain all secrets on which the caller has one of the verbs. No root
// lies under another. The caller may lack rights to some secrets under a root.
func (c *Caller) Roots(v Verb, under Prefix) []Prefix {
	var roots []Prefix
	for p := range c.patterns(v) {
		both, _ := p.base.intersect(under.glob())
		root, _ := ParsePrefix(both.root())
		known := func(other Prefix) bool { return other.contains(root) }
		if under.contains(root) && p.overlaps(under.glob()) && !slices.ContainsFunc(roots, known) {
			roots = append(slices.DeleteFunc(roots, root.contains), root)
		}
	}
	return roots
}

// Rules returns the rules of all the caller's roles, as [RuleSet.All] yields them.
func (c *Caller) Rules() []Rule {
	var rules []Rule
	for _, set := range c.rights() {
		for _, r := range set.All() {
			rules = append(rules, r)
		}
	}
	return rules
}

// patterns yields the patterns of the rules that allow one of the verbs on anything.
func (c *Caller) patterns(v Verb) iter.Seq[Pattern] {
	return func(yield func(Pattern) bool) {
		for _, set := range c.rights() {
			for _, r := range set.Keep(v).All() {
				if r.Pattern.usable() && !yield(r.Pattern) {
					return
				}
			}
		}
	}
}

func (c *Caller) rights() []RuleSet {
	if c == nil {
		return nil
	}
	return c.Rights
}

// String names the caller in a message.
func (c *Caller) String() string {
	switch {
	case c == nil:
		return "this token"
	case len(c.RoleNames()) > 0:
		return fmt.Sprintf("%s (%s, role %s)", c.Name, c.ID, strings.Join(c.RoleNames(), " and "))
	}
	return fmt.Sprintf("%s (%s)", c.Name, c.ID)
}

// Describe returns the caller's identity as the API shows it to that caller.
func (c *Caller) Describe() dsv.Identity {
	id := dsv.Identity{
		Caller:   c.ID,
		Name:     c.Name,
		Role:     SoleElement(c.RoleNames()),
		Roles:    c.RoleNames(),
		Issuer:   c.Issuer,
		Bindings: c.Bindings,
		Rules:    describeRules(c.Rules()),
		Expires:  dsv.TimeOf(c.ExpiresMicros),
		EndToEnd: c.EndToEnd,

		Temporary: c.temporaryRoles(),
	}
	if len(c.Bindings) > 0 {
		id.Binding = c.Bindings[0]
	}
	return id
}
