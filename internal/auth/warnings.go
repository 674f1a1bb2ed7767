package auth

import (
	"fmt"
	"slices"
)

// Warnings tells which rules of a role have no effect, and which exceptions another of its rules undoes.
func (r *Role) Warnings() []string {
	var warnings []string
	others := slices.Clone(r.Rules)
	for i, rule := range slices.Backward(r.Rules) { // Of two equal rules, the later one is needless.
		others[i] = Rule{}
		if why := rule.whyNeedless(others); why != "" {
			warnings = append(warnings, fmt.Sprintf("rule %d (%v) has no effect: %s", i+1, rule.Pattern.name(), why))
		} else {
			others[i] = rule
		}
	}
	slices.Reverse(warnings)
	return append(warnings, undone(r, r)...)
}

// JointWarnings tells which exceptions of the roles another of them undoes, for a caller who has them all.
func JointWarnings(roles []*Role) []string {
	var warnings []string
	for _, r := range roles {
		for _, other := range roles {
			if other == r {
				continue
			}
			for _, warning := range undone(r, other) {
				warnings = append(warnings, "in role "+r.Name+", "+warning)
			}
		}
	}
	return warnings
}

// whyNeedless returns why a rule adds nothing to some others, or "" if it may add something.
func (r Rule) whyNeedless(others []Rule) string {
	const allowed = "other rules allow all that it does"
	if r.Verbs.Has(Observe) && !slices.ContainsFunc(others, func(o Rule) bool { return o.Verbs.Has(Observe) }) {
		return ""
	}
	if r.Verbs == Observe {
		return allowed
	}
	if r.Pattern.excepts(r.Pattern.base) {
		return "an exception leaves nothing of it"
	}
	base := r.Pattern.base.widest()
	for verb := range (r.Verbs &^ Observe).each() {
		var patterns []Pattern
		for _, e := range r.Pattern.except {
			patterns = append(patterns, Pattern{base: e})
		}
		for _, o := range others {
			if o.Verbs.Has(verb) && o.Pattern.counts() {
				patterns = append(patterns, o.Pattern)
			}
		}
		if !coverAll(patterns, base, maxPatches) {
			return ""
		}
	}
	restricts := func(o Rule) bool {
		return o.Verbs&^r.Verbs != 0 && o.Pattern.base != base && o.Pattern.base.contains(base) && o.Pattern.meets(base)
	}
	if i := slices.IndexFunc(others, restricts); i >= 0 {
		wider := others[i].Pattern.name()
		return fmt.Sprintf("rules add up, so %s still allows %v there. To take that away, write '%[1]s except %[3]v'",
			wider, others[i].Verbs&^r.Verbs, r.Pattern.base)
	}
	return allowed
}

// undone tells which exceptions in r are undone by a rule of other. A rule for only a part of an exception is meant so.
func undone(r, other *Role) []string {
	var warnings []string
	for i, rule := range r.Rules {
		for _, e := range rule.Pattern.except {
			gap, _ := e.widest().intersect(rule.Pattern.base.widest())
			undoes := func(o Rule) bool {
				wide := o.Pattern.base.widest()
				both, some := wide.intersect(gap)
				isPart := gap.contains(wide) && gap != wide
				hasItToo := slices.Contains(o.Pattern.except, e) || o.Pattern.excepts(both)
				return o.Verbs&rule.Verbs&^Observe != 0 && some && !isPart && !hasItToo
			}
			j := slices.IndexFunc(other.Rules, undoes)
			if j < 0 {
				continue
			}
			by := fmt.Sprintf("rule %d (%s)", j+1, other.Rules[j].Pattern.name())
			if other != r {
				by += " of role " + other.Name
			}
			verbs := other.Rules[j].Verbs & rule.Verbs &^ Observe
			warnings = append(warnings, fmt.Sprintf("rule %d excepts %v, but %s allows %v there", i+1, e, by, verbs))
		}
	}
	return warnings
}
