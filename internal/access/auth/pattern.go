package auth

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Pattern says which secrets a rule is about. The zero Pattern covers nothing.
//
//	shop                   all secrets in and below a namespace
//	shop:DB                one secret
//	shop:db-*, shop/*/dev  a key or a segment may end in *, which matches no slash
//	apps/{namespace}       a segment or a key may be a variable: see [Pattern.Fill]
//	shop except shop/prod  each exception narrows this pattern alone
type Pattern struct {
	base      glob
	except    []glob
	variables []string // sorted
	parsed    bool
}

// Pattern returns the pattern that covers what p covers.
func (p Prefix) Pattern() Pattern {
	return Pattern{base: p.glob(), parsed: p != Prefix{}}
}

func (p Prefix) glob() glob { return glob{ns: p.ns.String()} }

// String is the form that [ParsePattern] reads. It is "" for all namespaces, as for a [Prefix].
func (p Pattern) String() string {
	if p.base.key == "" && len(p.except) == 0 {
		return p.base.ns
	}
	text := p.base.String()
	for _, e := range p.except {
		text += " except " + e.String()
	}
	return text
}

// name is like String, but shows all namespaces as "/".
func (p Pattern) name() string { return cmp.Or(p.String(), "/") }

// Variables returns the names of the variables that are not filled, sorted. Callers must not change them.
func (p Pattern) Variables() []string { return p.variables }

// Fill returns p with the values in place of its variables. If a value is missing or [IsVariableValue] refuses it,
// Fill returns p, which covers nothing: to drop only an exception would grant more.
func (p Pattern) Fill(values map[string]string) Pattern {
	unfilled := func(name string) bool { return !IsVariableValue(values[name]) }
	if len(p.variables) == 0 || slices.ContainsFunc(p.variables, unfilled) {
		return p
	}
	value := func(name string) string { return values[name] }
	filled := Pattern{base: p.base.replace(value), parsed: true}
	for _, e := range p.except {
		filled.except = append(filled.except, e.replace(value))
	}
	return filled
}

// IsVariableValue reports whether a text can fill a variable: 1 to 63 of [A-Za-z0-9._-], and not "." or "..".
func IsVariableValue(text string) bool {
	const maxValue = 63
	_, err := dsv.ParseNamespace(text)
	return err == nil && len(text) <= maxValue && !strings.ContainsAny(text, "/%")
}

// Within reports whether p covers only secrets under a prefix, whatever fills its variables.
func (p Pattern) Within(prefix Prefix) bool {
	return p.parsed && prefix != Prefix{} && prefix.glob().contains(p.base)
}

func (p *Pattern) coversSecret(secret glob) bool {
	return p.usable() && p.base.contains(secret) && !p.excepts(secret)
}

// usable reports whether p can cover anything: it is parsed, and has no unfilled variable.
func (p *Pattern) usable() bool { return p.parsed && len(p.variables) == 0 }

// excepts reports whether one exception has all of g.
func (p *Pattern) excepts(g glob) bool {
	return slices.ContainsFunc(p.except, func(e glob) bool { return e.contains(g) })
}

// overlaps reports whether p covers some of g. It also returns true if it takes several exceptions together to exclude
// all of g.
func (p *Pattern) overlaps(g glob) bool {
	both, some := p.base.intersect(g)
	return some && p.usable() && !p.excepts(both)
}

// intersect returns the pattern that covers those secrets of g which p covers, and whether there are any.
func (p *Pattern) intersect(g glob) (Pattern, bool) {
	if !p.overlaps(g) {
		return Pattern{}, false
	}
	both := Pattern{parsed: true}
	both.base, _ = p.base.intersect(g)
	for _, e := range p.except {
		if _, some := e.intersect(both.base); some {
			both.except = append(both.except, e)
		}
	}
	return both, true
}
