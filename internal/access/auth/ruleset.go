package auth

import (
	"iter"
	"slices"

	"github.com/dsvault/dsv"
)

// Rule allows verbs on the secrets of a pattern. The zero Rule allows nothing.
type Rule struct {
	Pattern Pattern
	Verbs   Verb
}

// RuleSet is the rules of one role, or of a token without a role, as one caller has them. A copy shares the rules, so
// it is cheap to make one for each request. The zero RuleSet allows nothing.
type RuleSet struct {
	Role, RoleID string // "" for a token's own prefixes

	rules  []Rule
	index  *ruleIndex // or nil to try all
	verbs  Verb       // a mask for the verbs of the rules
	values map[string]string

	temporary *Binding // that gives the role, or nil if the role does not end
}

// NewRuleSet returns the set of some rules, which nobody may change afterwards.
func NewRuleSet(rules ...Rule) RuleSet { return RuleSet{rules: rules, verbs: AllVerbs} }

// indexed returns s with an index, which is worth building if the set serves many requests.
func (s RuleSet) indexed() RuleSet {
	s.index = new(ruleIndex)
	s.index.add(s.rules, 0)
	return s
}

// Fill returns s with values for the variables of its rules: see [Pattern.Fill]. Callers must not change them afterwards.
func (s RuleSet) Fill(values map[string]string) RuleSet {
	s.values = values
	return s
}

// Keep returns s restricted to the given verbs.
func (s RuleSet) Keep(verbs Verb) RuleSet {
	s.verbs &= verbs
	return s
}

// within returns s restricted to the secrets in and below a namespace. Each rule keeps its index, and loses the verb
// observe, which belongs to no namespace.
func (s RuleSet) within(ns dsv.Namespace) RuleSet {
	rules := make([]Rule, len(s.rules))
	for i, r := range s.All() {
		if pattern, some := r.Pattern.intersect(PrefixOf(ns).glob()); some {
			rules[i] = Rule{pattern, r.Verbs &^ Observe}
		}
	}
	return RuleSet{Role: s.Role, RoleID: s.RoleID, rules: rules, verbs: s.verbs, temporary: s.temporary}
}

// All yields each rule with its index, with its variables filled and only the verbs that the set keeps. It leaves out a
// rule that has none of those.
func (s RuleSet) All() iter.Seq2[int, Rule] {
	return func(yield func(int, Rule) bool) {
		for i, r := range s.rules {
			if r.Verbs&s.verbs != 0 && !yield(i, Rule{r.Pattern.Fill(s.values), r.Verbs & s.verbs}) {
				return
			}
		}
	}
}

// verbsOn returns the verbs that the rules allow on one secret.
func (s *RuleSet) verbsOn(secret glob) Verb {
	var verbs Verb
	try := func(i int) { verbs |= s.verbsOfRule(i, secret) }
	if s.index == nil {
		for i := range s.rules {
			try(i)
		}
		return verbs
	}
	s.index.visit(secret, try)
	return verbs
}

// verbsOfRule is verbsOn for the rule with the index i.
func (s *RuleSet) verbsOfRule(i int, secret glob) Verb {
	r := &s.rules[i]
	if pattern := r.Pattern.Fill(s.values); !pattern.coversSecret(secret) {
		return 0
	}
	return r.Verbs & s.verbs
}

// maxCoverDepth bounds the work of coverAll: a second pattern may cover an exception of the first, and a third pattern
// an exception of the second.
const maxCoverDepth = 2

// coverAll reports whether the patterns together cover all of g. It is conservative: it returns false if more than
// depth patterns in a row would have to make up for exceptions, or if a glob is covered only by several patterns
// together.
func coverAll(patterns []Pattern, g glob, depth int) bool {
	best, bestGaps := -1, []glob(nil)
	for i := range patterns {
		p := &patterns[i]
		if !p.base.contains(g) || p.excepts(g) {
			continue
		}
		var gaps []glob
		for _, e := range p.except {
			if gap, some := e.intersect(g); some {
				gaps = append(gaps, gap)
			}
		}
		if len(gaps) == 0 {
			return true
		}
		if best < 0 || len(gaps) < len(bestGaps) {
			best, bestGaps = i, gaps
		}
	}
	uncovered := func(gap glob) bool { return !coverAll(patterns, gap, depth-1) }
	return best >= 0 && depth > 0 && !slices.ContainsFunc(bestGaps, uncovered)
}
