package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Warnings reports which rules of a role merely repeat others, or allow nothing.
func (r *Role) Warnings() []string {
	warnings, _ := r.idleRules()
	return warnings
}

// Leaks reports where a role grants more than it seems to: by a rule that looks like a restriction of another, by an
// exception that another of its rules undoes, or by one that takes away less than it seems to.
func (r *Role) Leaks() []string {
	_, leaks := r.idleRules()
	return slices.Concat(leaks, undoneExceptions(r, r), r.shallowExceptions())
}

// idleRules reports the rules without an effect. leaks has those that look like restrictions, and harmless the others.
func (r *Role) idleRules() (harmless, leaks []string) {
	others := slices.Clone(r.Rules)
	for i, rule := range slices.Backward(r.Rules) { // Of two equal rules, the later one is redundant.
		others[i] = Rule{}
		why, restricts := rule.whyRedundant(others)
		text := fmt.Sprintf("rule %d (%v) has no effect: %s", i+1, rule.Pattern.name(), why)
		switch {
		case why == "":
			others[i] = rule
		case restricts:
			leaks = append(leaks, text)
		default:
			harmless = append(harmless, text)
		}
	}
	slices.Reverse(harmless)
	slices.Reverse(leaks)
	return harmless, leaks
}

// shallowExceptions reports exceptions like shop/prod/*. In a shell and in Vault's policies, that would include the
// keys of shop/prod too.
func (r *Role) shallowExceptions() (leaks []string) {
	for i, rule := range r.Rules {
		for _, e := range rule.Pattern.except {
			parent, endsInStar := strings.CutSuffix(e.ns, "/*")
			if !endsInStar || e.key != "" || parent == rule.Pattern.base.ns { // shop except shop/* can only mean the keys.
				continue
			}
			keys, some := rule.Pattern.base.intersect(glob{parent, "*"})
			if some && !rule.Pattern.excepts(keys) {
				leaks = append(leaks, fmt.Sprintf("rule %d excepts %v, which is only the namespaces below %s, and still allows "+
					"the keys of %[3]s itself. To take those away too, write 'except %[3]s'", i+1, e, parent))
			}
		}
	}
	return leaks
}

// EveryPodLeaks reports which of its roles a binding gives to the pods of every Kubernetes namespace alike. Nodes
// cannot refuse such a binding, since a role can change later, and it may be intended.
func EveryPodLeaks(described dsv.Binding, roles []*Role) (leaks []string) {
	b := &Binding{NameClaim: described.NameClaim}
	for claim, values := range described.Claims {
		b.Conditions = append(b.Conditions, Condition{Claim: claim, Values: values})
	}
	for name, claim := range described.Variables {
		b.Variables = append(b.Variables, Variable{Name: name, Claim: claim})
	}
	if b.restrictsCallers() {
		return nil
	}
	const advice = "If that is not meant, give it through a binding with --service-account"
	if len(roles) < len(described.Roles) {
		leaks = append(leaks, "it admits the pods of every Kubernetes namespace, and not all its roles could be looked up. "+
			"All pods get each rule without the namespace's variable. "+advice)
	}
	for _, r := range roles {
		for i, rule := range r.Rules {
			if verbs := b.verbsOfEveryPod(rule); verbs != 0 {
				leaks = append(leaks, fmt.Sprintf("the pods of every Kubernetes namespace get %v from rule %d (%s) of the role %s. %s",
					verbs, i+1, rule.Pattern.name(), r.Name, advice))
			}
		}
	}
	return leaks
}

// verbsOfEveryPod returns the verbs of a rule that a binding gives to all pods, because nothing confines each pod to
// its own secrets.
func (b *Binding) verbsOfEveryPod(rule Rule) Verb {
	unfilled := func(variable string) bool { return b.claimOf(variable) == "" }
	if b.restrictsCallers() || slices.ContainsFunc(rule.Pattern.variables, unfilled) {
		return 0
	}
	isOwn := func(part string) bool { return b.claimOf(variableOf(part)) == NamespaceClaim }
	if base := rule.Pattern.base; isOwn(base.key) || slices.ContainsFunc(strings.Split(base.ns, "/"), isOwn) {
		return rule.Verbs & Observe // It is for the whole cluster.
	}
	return rule.Verbs
}

// JointLeaks reports which exceptions of the roles another of them undoes, for a caller who has them all.
func JointLeaks(roles []*Role) []string {
	var leaks []string
	for _, r := range roles {
		for _, other := range roles {
			if other == r {
				continue
			}
			for _, leak := range undoneExceptions(r, other) {
				leaks = append(leaks, "in role "+r.Name+", "+leak)
			}
		}
	}
	return leaks
}

// whyRedundant returns why a rule adds nothing to some others, or "" if it may add something. looksStricter says that
// it gives fewer verbs on a part of what another rule covers.
func (r Rule) whyRedundant(others []Rule) (why string, looksStricter bool) {
	const allowed = "other rules allow all that it does"
	if r.Verbs.Has(Observe) && !slices.ContainsFunc(others, func(o Rule) bool { return o.Verbs.Has(Observe) }) {
		return "", false
	}
	if r.Verbs == Observe {
		return allowed, false
	}
	if r.Pattern.excepts(r.Pattern.base) {
		return "an exception excludes everything that it allows", false
	}
	base := r.Pattern.base.widest()
	for verb := range (r.Verbs &^ Observe).each() {
		var patterns []Pattern
		for _, e := range r.Pattern.except {
			patterns = append(patterns, Pattern{base: e})
		}
		for _, o := range others {
			if o.Verbs.Has(verb) && o.Pattern.usable() {
				patterns = append(patterns, o.Pattern)
			}
		}
		if !coverAll(patterns, base, maxCoverDepth) {
			return "", false
		}
	}
	restricts := func(o Rule) bool {
		return o.Verbs&^r.Verbs != 0 && o.Pattern.base != base && o.Pattern.base.contains(base) && o.Pattern.overlaps(base)
	}
	if i := slices.IndexFunc(others, restricts); i >= 0 {
		wider := others[i].Pattern.name()
		return fmt.Sprintf("rules add up, so %s still allows %v there. To take that away, write '%[1]s except %[3]v'",
			wider, others[i].Verbs&^r.Verbs, r.Pattern.base), true
	}
	return allowed, false
}

// undoneExceptions reports which exceptions in r are undone by a rule of other. A rule for only a part of an exception
// is taken to be intended.
func undoneExceptions(r, other *Role) []string {
	var leaks []string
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
			leaks = append(leaks, fmt.Sprintf("rule %d excepts %v, but %s allows %v there. "+
				"If that is not meant, add the exception to that rule too", i+1, e, by, verbs))
		}
	}
	return leaks
}
