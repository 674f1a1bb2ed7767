package auth

// Glob is the base or one exception of a [Pattern], for a program that computes rules.
type Glob struct{ glob }

// NewGlob returns the keys that match key in the namespaces that match ns, or with an empty key all secrets in and
// below those namespaces. It checks no spelling: [ParsePattern] does that for the finished rule.
func NewGlob(ns, key string) Glob { return Glob{glob{ns, key}} }

// Contains reports whether g has every secret of h, whatever fills their variables.
func (g Glob) Contains(h Glob) bool { return g.contains(h.glob) }

// Overlap returns a glob with all secrets that g and h can share, whatever fills their variables, and whether there
// are any.
func (g Glob) Overlap(h Glob) (Glob, bool) {
	both, some := g.intersect(h.glob)
	if !some {
		both, some = g.widest().intersect(h.widest())
	}
	return Glob{both}, some
}
