package transfer

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// patterns matches names against the values of --only, --except or --revive, and remembers which of those have matched.
// A pattern is KEY or NAMESPACE:KEY with the wildcards of [path.Match], or NAMESPACE/ for all in and below a namespace.
// The zero value matches nothing. It is not safe for concurrent use.
type patterns struct {
	list        []string
	target      string // Names are relative to this namespace. A pattern may spell it out, or leave it out.
	fromCluster bool   // The source is a cluster, for which wildcards are stricter.
	flag        string // The flag that faults mention; "" means --except.

	matched map[string]bool
}

// match reports whether a pattern names a secret, which is given as KEY or sub/namespace:KEY.
func (p *patterns) match(name string) bool {
	sub := subNamespace(name)
	return p.markMatches(func(pattern string) bool {
		return p.coversTree(pattern, sub) || matchesAny(pattern, p.spellings(pattern, name))
	})
}

// matchTree reports whether a pattern names all in and below a sub-namespace.
func (p *patterns) matchTree(sub string) bool {
	return p.markMatches(func(pattern string) bool { return p.coversTree(pattern, sub) })
}

// unmatched returns a fault for each pattern that has matched nothing so far.
func (p *patterns) unmatched() (faults []dsv.Fault) {
	detail := "of " + cmp.Or(p.flag, "--except") + " matches nothing: write KEY, NAMESPACE:KEY, or NAMESPACE/ for all in and below it"
	for _, pattern := range slices.Compact(slices.Sorted(slices.Values(p.list))) {
		if !p.matched[pattern] {
			faults = append(faults, dsv.Fault{Name: pattern, Code: dsv.CodeInvalid, Detail: detail})
		}
	}
	return faults
}

// markMatches remembers each pattern that matches, and reports whether any does.
func (p *patterns) markMatches(matches func(pattern string) bool) (found bool) {
	if p.matched == nil {
		p.matched = map[string]bool{}
	}
	for _, pattern := range p.list {
		if matches(pattern) {
			p.matched[pattern] = true
			found = true
		}
	}
	return found
}

// coversTree reports whether pattern has the form NAMESPACE/ and covers sub.
// A lone slash covers nothing, since that is what "$TEAM/" expands to if the variable is unset.
func (p *patterns) coversTree(pattern, sub string) bool {
	tree, isTree := strings.CutSuffix(pattern, "/")
	if !isTree || tree == "" {
		return false
	}
	return dsv.LiesUnder(sub, tree) || dsv.LiesUnder(path.Join(p.target, sub), tree)
}

// spellings returns the forms of a name with which a pattern is compared. Do not change the set: another form would
// make the patterns in users' scripts exclude more secrets, and one fewer would import secrets that must stay out.
func (p *patterns) spellings(pattern, name string) []string {
	key := name[strings.LastIndexByte(name, ':')+1:]
	switch {
	case !p.fromCluster:
		full, _ := ResolveName(p.target, name) // A name that cannot be stored is matched as the source has it.
		return []string{key, dsv.Unescape(full.Key.String()), name, dsv.Unescape(name), full.String()}
	case strings.Contains(pattern, ":"):
		full := path.Join(p.target, subNamespace(name)) + ":" + key
		return []string{key, dsv.Unescape(key), name, dsv.Unescape(name), full, dsv.Unescape(full)}
	}
	// Only the key is matched. If shop/* matched namespaces, it would exclude one level of shop, and the source's
	// destroys would still reach the deeper levels.
	return []string{key, dsv.Unescape(key)}
}

func matchesAny(pattern string, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		matches, _ := path.Match(pattern, text) // A malformed pattern is reported as one that matches nothing.
		return matches
	})
}

// subNamespace returns the part of a name before its key, or "" if it is only a key.
func subNamespace(name string) string {
	if sub, _, isBelow := strings.Cut(name, ":"); isBelow {
		return sub
	}
	return ""
}
