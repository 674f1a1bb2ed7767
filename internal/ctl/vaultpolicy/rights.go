package vaultpolicy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// rights is what some policies allow together, in DSV's verbs.
type rights struct {
	byOperation map[operation]regions // where Vault allows each operation that is not minor
	granted     map[auth.Verb]regions
	excess      map[auth.Verb]regions // where a verb does more than the policies allow
	lost        []string              // what the policies allow, and no verb does

	extras []Finding // single requests that a verb allows beyond the policies; About is not set
}

func rightsOf(patterns []*pattern, mounts []Mount) *rights {
	r := &rights{byOperation: map[operation]regions{}, granted: map[auth.Verb]regions{}, excess: map[auth.Verb]regions{}}
	for _, mount := range mounts {
		if inMount := mount.filter(patterns); len(inMount) > 0 {
			r.add(inMount, mount)
		}
	}
	return r
}

// filter returns the patterns that can match in a mount.
func (m Mount) filter(patterns []*pattern) (inside []*pattern) {
	segments := m.segments()
	for _, p := range patterns {
		if _, matches := p.below(segments); matches {
			inside = append(inside, p)
		}
	}
	return inside
}

func (r *rights) add(patterns []*pattern, mount Mount) {
	ops := operations[mount.Version]
	allowed := map[operation]regions{}
	granted := map[auth.Verb]regions{}
	for _, op := range ops {
		allowed[op] = r.allowed(patterns, mount, op)
		if op.minor == "" && op.capability == canList {
			r.compareLists(patterns, mount, op, allowed[op])
		}
		if op.minor == "" {
			r.byOperation[op] = append(r.byOperation[op], allowed[op]...)
			granted[op.verbs] = append(granted[op.verbs], allowed[op]...).compact()
		}
	}
	for _, op := range ops {
		switch verb := op.verbs; {
		case op.minor != "":
			r.noteLoss(op, allowed[op], granted)
		case verb&(auth.Read|auth.List|auth.Update) != 0: // No capability of Vault does all that these do.
			r.excess[verb] = append(r.excess[verb], granted[verb]...)
		case verb == auth.Create && mount.Version == 2:
			r.excess[verb] = append(r.excess[verb], granted[verb].notCoveredBy(granted[auth.Update])...)
		default:
			r.excess[verb] = append(r.excess[verb], granted[verb].notCoveredBy(allowed[op])...)
		}
	}
	if mount.Version == 2 {
		r.comparePatch(allowed[patchData], granted)
		r.compareConfig(patterns, mount, granted)
	}
	for verb, where := range granted {
		r.granted[verb] = append(r.granted[verb], where...)
	}
}

// allowed returns where Vault allows an operation, as far as rules can express it.
func (r *rights) allowed(patterns []*pattern, mount Mount, op operation) regions {
	return r.allowedBy(matchesOf(patterns, mount, op), mount, op)
}

func matchesOf(patterns []*pattern, mount Mount, op operation) (matches []match) {
	for _, p := range patterns {
		matches = append(matches, p.matches(mount, op)...)
	}
	return matches
}

// allowedBy is allowed for the matches of the patterns.
func (r *rights) allowedBy(matches []match, mount Mount, op operation) (where regions) {
	for _, m := range matches {
		if m.allows&op.capability == 0 || !m.isCertain(mount.route(op)) {
			continue
		}
		next := region{base: m.secrets}
		for _, other := range matches {
			if len(next.except) <= auth.MaxExceptions && other.restricts(m, op.capability) {
				next.subtract(other.secrets)
			}
		}
		if next.excludes(next.base) {
			continue
		}
		if len(next.except) > auth.MaxExceptions {
			r.addLoss("path %.200q does not grant %v: that would take more than %d exceptions", m.path, op.verbs, auth.MaxExceptions)
		} else if _, err := auth.ParsePattern(next.String()); err != nil {
			r.addLoss("path %.200q does not grant %v, since its rule would be invalid: %v", m.path, op.verbs, err)
		} else {
			where = append(where, next)
		}
	}
	return where
}

// noteLoss records where Vault allows a minor operation, and the granted verbs do not.
func (r *rights) noteLoss(op operation, allowed regions, granted map[auth.Verb]regions) {
	for verb, where := range granted {
		if !op.verbs.Has(verb) {
			continue
		}
		for _, lost := range allowed.compact().notCoveredBy(where) {
			r.addLoss("%s in %v works only where the role has %s", op.minor, lost.base, strings.Join(op.verbs.Names(), " and "))
		}
	}
}

func (r *rights) addLoss(format string, args ...any) {
	r.lost = append(r.lost, fmt.Sprintf(format, args...))
}

// includes reports whether r allows all that other does. It compares operations and not verbs: a verb that has lost one
// of its two operations is still granted, only with an excess.
func (r *rights) includes(other *rights) bool {
	for op, where := range other.byOperation {
		if len(where.notCoveredBy(r.byOperation[op])) > 0 {
			return false
		}
	}
	return true
}

// rules returns one rule for each region, sorted.
func (r *rights) rules() (rules []policyfile.RuleSpec) {
	verbs := map[string]auth.Verb{}
	for verb, where := range r.granted {
		for _, secrets := range where {
			verbs[secrets.String()] |= verb
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(verbs)) {
		rules = append(rules, policyfile.RuleSpec{Prefix: prefix, Verbs: verbs[prefix].Names()})
	}
	return rules
}
