package auth

import (
	"slices"

	"github.com/dsvault/dsv"
)

// LockedOut returns the tokens and bindings that may read in a namespace, but could not read it through these further
// layers. keys are the secrets of the namespace. They count for a reader who has only some keys of it.
func (s *TokenSet) LockedOut(ns dsv.Namespace, keys []dsv.Key, layers []dsv.Namespace, protected dsv.Protected, nowMicros int64) (names []string) {
	check := func(name string, endToEnd bool, allows func(Verb, dsv.Path) bool) {
		may := func(v Verb, path dsv.Path) bool {
			return (endToEnd || !protected.Covers(path.NS.String())) && allows(v, path)
		}
		loses := func(v Verb, key dsv.Key) bool {
			lacks := func(layer dsv.Namespace) bool { return !may(v, dsv.Path{NS: layer, Key: key}) }
			return !lacks(ns) && slices.ContainsFunc(layers, lacks)
		}
		var all dsv.Key
		isLockedOut := loses(Read, all) || loses(Read|List, all)
		if !may(Read, dsv.Path{NS: ns}) {
			isLockedOut = slices.ContainsFunc(keys, func(key dsv.Key) bool { return loses(Read, key) })
		}
		if isLockedOut {
			names = append(names, name)
		}
	}
	for _, bucket := range s.grants {
		for _, g := range bucket {
			if caller := s.caller(g); !g.expired(nowMicros) && caller.HasAnyIn(Read, ns) {
				check("token "+caller.Name, g.EndToEnd, caller.allowsOn)
			}
		}
	}
	for _, b := range All[*Binding](s, BindingType) {
		if issuer := s.Policy().Issuer(b.IssuerID); issuer != nil {
			check("binding "+b.Path(), issuer.EndToEnd, s.allowsOfBinding(b))
		}
	}
	slices.Sort(names)
	return names
}

// allowsOn reports whether the caller has verbs on a secret, or on all of a namespace if the path has no key.
func (c *Caller) allowsOn(v Verb, path dsv.Path) bool {
	if path.Key.IsZero() {
		return c.AllowNamespace(v, path.NS) == nil
	}
	return c.Allow(v, path.NS, path.Key) == nil
}

// allowsOfBinding returns [Caller.allowsOn] for some login of a binding. Which one depends on its claims, so a key that
// no rule names stands for all of a namespace.
func (s *TokenSet) allowsOfBinding(b *Binding) func(Verb, dsv.Path) bool {
	caller := new(Caller)
	caller.addRoles(s.Policy(), b.Roles, nil)
	anyKey, _ := dsv.ParseKey("0-any-key-0") // It is well-formed.
	return func(v Verb, path dsv.Path) bool {
		if path.Key.IsZero() {
			path.Key = anyKey
		}
		var verbs Verb
		for _, set := range caller.Rights {
			for _, rule := range set.All() {
				if effect, _ := effectOf(rule.Pattern, b, secretGlob(path)); effect == dsv.RuleAllows {
					verbs |= rule.Verbs
				}
			}
		}
		return verbs.Has(v)
	}
}
