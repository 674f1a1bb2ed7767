package auth

import (
	"cmp"
	"strings"

	"github.com/dsvault/dsv"
)

// glob is a set of secrets. Without a key, it has all secrets in and below the namespaces that match ns, and an
// empty ns matches all. With a key, it has the matching keys of those namespaces alone. The key and each segment
// is a part: a name, a name's beginning followed by *, or a {variable}.
type glob struct{ ns, key string }

func secretGlob(p dsv.Path) glob          { return glob{p.NS.String(), p.Key.String()} }
func namespaceGlob(ns dsv.Namespace) glob { return glob{ns.String(), "*"} }

func (g glob) String() string {
	if g.key == "" {
		return cmp.Or(g.ns, "/")
	}
	return g.ns + ":" + g.key
}

// partContains reports whether the part a matches every name that the part b matches.
func partContains(a, b string) bool {
	if stem, wild := strings.CutSuffix(a, "*"); wild {
		return strings.HasPrefix(b, stem)
	}
	return a == b
}

// narrower returns the part that matches what both parts match, or "" if no name matches both.
func narrower(a, b string) string {
	switch {
	case partContains(a, b):
		return b
	case partContains(b, a):
		return a
	}
	return ""
}

func nextSegment(ns string) (segment, rest string) {
	if i := strings.IndexByte(ns, '/'); i >= 0 {
		return ns[:i], ns[i+1:]
	}
	return ns, ""
}

// contains reports whether g has every secret of h.
func (g glob) contains(h glob) bool {
	if g.key != "" && (h.key == "" || !partContains(g.key, h.key)) {
		return false
	}
	for g.ns != "" {
		var a, b string
		a, g.ns = nextSegment(g.ns)
		b, h.ns = nextSegment(h.ns)
		if b == "" || !partContains(a, b) {
			return false
		}
	}
	return g.key == "" || h.ns == ""
}

// intersect returns the secrets that both globs have, and whether there are any.
func (g glob) intersect(h glob) (glob, bool) {
	both := glob{key: cmp.Or(g.key, h.key)}
	if g.key != "" && h.key != "" {
		if both.key = narrower(g.key, h.key); both.key == "" {
			return glob{}, false
		}
	}
	segments := make([]string, 0, dsv.MaxSegments)
	for g.ns != "" && h.ns != "" {
		var a, b string
		a, g.ns = nextSegment(g.ns)
		b, h.ns = nextSegment(h.ns)
		segment := narrower(a, b)
		if segment == "" {
			return glob{}, false
		}
		segments = append(segments, segment)
	}
	if g.ns != "" && h.key != "" || h.ns != "" && g.key != "" { // A glob with a key has nothing below its namespaces.
		return glob{}, false
	}
	if rest := g.ns + h.ns; rest != "" {
		segments = append(segments, rest)
	}
	both.ns = strings.Join(segments, "/")
	return both, true
}

// root returns the segments in front of the first wildcard or variable.
func (g glob) root() string {
	i := strings.IndexAny(g.ns, "*{")
	if i < 0 {
		return g.ns
	}
	return g.ns[:max(strings.LastIndexByte(g.ns[:i], '/'), 0)]
}

// variableOf returns the name of the variable that a part is, or "".
func variableOf(part string) string {
	if len(part) > 2 && part[0] == '{' && part[len(part)-1] == '}' {
		return part[1 : len(part)-1]
	}
	return ""
}

// replace returns g with the part that value gives for each variable.
func (g glob) replace(value func(variable string) string) glob {
	if name := variableOf(g.key); name != "" {
		if g.key = value(name); strings.HasPrefix(g.key, ".") {
			g.key = dsv.EscapeKey(g.key)
		}
	}
	segments := strings.Split(g.ns, "/")
	for i, segment := range segments {
		if name := variableOf(segment); name != "" {
			segments[i] = value(name)
		}
	}
	g.ns = strings.Join(segments, "/")
	return g
}

// widest returns all that g can stand for, whatever fills its variables.
func (g glob) widest() glob { return g.replace(func(string) string { return "*" }) }
