package dsv

import (
	"cmp"
	"slices"
	"strings"
)

// EndToEndPrefix begins the text of an end-to-end token. Its bearer proves to each holder that it has the token, and
// never sends it.
const EndToEndPrefix = "e2e."

// MaxProtected is how many protected prefixes a cluster can have.
const MaxProtected = 64

// Protected lists the prefixes under which only end-to-end callers reach secrets. Each is a namespace, and covers all
// below it in whole segments. The prefix "" covers every namespace.
type Protected []string

// Covers reports whether a namespace is protected. For "" it reports whether all are.
func (p Protected) Covers(namespace string) bool {
	return slices.ContainsFunc(p, func(prefix string) bool { return LiesUnder(namespace, prefix) })
}

// Touching returns the prefixes that protect anything in or below a namespace, where "" stands for all namespaces.
func (p Protected) Touching(tree string) (touching Protected) {
	for _, prefix := range p {
		if LiesUnder(tree, prefix) || LiesUnder(prefix, tree) {
			touching = append(touching, prefix)
		}
	}
	return touching
}

// With returns the shortest sorted list that covers all that p and the prefixes cover.
func (p Protected) With(prefixes ...string) (joined Protected) {
	for _, prefix := range slices.Sorted(slices.Values(slices.Concat(p, prefixes))) {
		if !joined.Covers(prefix) {
			joined = append(joined, prefix)
		}
	}
	return joined
}

// String lists the prefixes for people, with / for the one that covers all.
func (p Protected) String() string {
	names := make([]string, len(p))
	for i, prefix := range p {
		names[i] = cmp.Or(prefix, "/")
	}
	return strings.Join(names, ", ")
}
