package auth

import (
	"slices"
	"strings"
)

// ruleIndex is a trie of the parts of patterns, so that a decision about a secret tries only the rules along its path.
type ruleIndex struct {
	rules     []int // those that end here
	named     map[string]*ruleIndex
	wildcards []wildcardPart
	keys      *ruleIndex // of the rules with a key in this namespace
}

// wildcardPart is the edge for a wildcard or a variable. It matches each name that begins with its stem.
type wildcardPart struct {
	stem string
	next *ruleIndex
}

// add adds rules under the numbers from first on.
func (x *ruleIndex) add(rules []Rule, first int) {
	for i, r := range rules {
		base, at := r.Pattern.base.widest(), x
		for segment := range strings.FieldsFuncSeq(base.ns, func(r rune) bool { return r == '/' }) {
			at = at.child(segment)
		}
		if base.key != "" {
			if at.keys == nil {
				at.keys = new(ruleIndex)
			}
			at = at.keys.child(base.key)
		}
		at.rules = append(at.rules, first+i)
	}
}

// child returns the node for a part, and adds it if it is missing.
func (x *ruleIndex) child(part string) *ruleIndex {
	if stem, wild := strings.CutSuffix(part, "*"); wild {
		i := slices.IndexFunc(x.wildcards, func(o wildcardPart) bool { return o.stem == stem })
		if i < 0 {
			i = len(x.wildcards)
			x.wildcards = append(x.wildcards, wildcardPart{stem, new(ruleIndex)})
		}
		return x.wildcards[i].next
	}
	if x.named == nil {
		x.named = map[string]*ruleIndex{}
	}
	if x.named[part] == nil {
		x.named[part] = new(ruleIndex)
	}
	return x.named[part]
}

// visit calls try with each rule that may cover a secret, of which rest is the part below x.
func (x *ruleIndex) visit(rest glob, try func(rule int)) {
	if x == nil {
		return
	}
	for _, i := range x.rules {
		try(i)
	}
	if rest.ns == "" {
		x.keys.visit(glob{ns: rest.key}, try)
		return
	}
	var name string
	name, rest.ns = nextSegment(rest.ns)
	x.named[name].visit(rest, try)
	for _, o := range x.wildcards {
		if strings.HasPrefix(name, o.stem) {
			o.next.visit(rest, try)
		}
	}
}
