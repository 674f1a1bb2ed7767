package auth

import (
	"cmp"

	"github.com/dsvault/dsv"
)

// Target is the secrets that a question about access is about. The zero Target has all of them.
type Target struct{ glob }

// ParseTarget reads a [Pattern] without variables and exceptions. The error is KindInvalid.
func ParseTarget(text string) (Target, error) {
	p, err := ParsePattern(text)
	if err != nil {
		return Target{}, dsv.Invalid("target", "is no pattern: "+err.Error())
	}
	if len(p.variables)+len(p.except) > 0 {
		return Target{}, dsv.Invalid("target", "can have * in it, but no variable and no exception")
	}
	return Target{p.base}, nil
}

// Root returns the namespace in or below which all secrets of the target lie, or "" for all namespaces.
func (t Target) Root() string { return t.root() }

// Reaches reports whether the target has secrets of a namespace itself.
func (t Target) Reaches(ns dsv.Namespace) bool {
	_, some := t.intersect(namespaceGlob(ns))
	return some
}

// MovedTo returns the target's keys in another namespace.
func (t Target) MovedTo(ns dsv.Namespace) Target {
	return Target{glob{ns.String(), cmp.Or(t.key, "*")}}
}

// InLayer returns the secrets of a layer that stand for those of the target in an environment. It returns false if the
// target has nothing of the environment, or has those secrets anyway.
func (t Target) InLayer(environment, layer dsv.Namespace) (Target, bool) {
	inherited := t.MovedTo(layer)
	return inherited, t.Reaches(environment) && !t.contains(inherited.glob)
}

// In returns a pattern without variables for all that p may cover of a target, and whether there is anything.
func (p Pattern) In(t Target) (Pattern, bool) {
	widest := Pattern{base: p.base.widest(), parsed: p.parsed}
	for _, e := range p.except {
		if e == e.widest() {
			widest.except = append(widest.except, e)
		}
	}
	return widest.intersect(t.glob)
}

// Touches reports whether p covers a secret or, without a key, anything in or below a namespace.
func (p *Pattern) Touches(namespace, key string) bool {
	if key == "" {
		return p.overlaps(glob{ns: namespace})
	}
	return p.coversSecret(glob{namespace, key})
}
