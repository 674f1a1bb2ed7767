package vaultpolicy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// rolesFor returns the roles for a caller with some policies: one for each policy if they add up, and else a joint one.
func (t *translation) rolesFor(policies []string, vars variables) (roles []string) {
	joint := t.rightsOf(policies, vars)
	isRestricted := func(policy string) bool { return !joint.includes(t.rightsOf([]string{policy}, vars)) }
	if slices.ContainsFunc(policies, isRestricted) {
		return t.addRole(policies, vars)
	}
	for _, policy := range policies {
		roles = append(roles, t.addRole([]string{policy}, vars)...)
	}
	if len(roles) > auth.MaxRoles {
		return t.addRole(policies, vars)
	}
	return roles
}

func (t *translation) rightsOf(policies []string, vars variables) *rights {
	filled := lists.Map(t.templatesOf(policies), func(name string) string { return vars[name] })
	key := fmt.Sprintf("%q %q", policies, filled)
	if t.known[key] == nil {
		t.known[key] = rightsOf(t.patternsOf(policies, vars), t.mounts)
	}
	return t.known[key]
}

func (t *translation) patternsOf(policies []string, vars variables) (patterns []*pattern) {
	for _, name := range policies {
		for _, b := range t.source.Policies[name].blocks {
			patterns = append(patterns, newPattern(b, vars))
		}
	}
	return patterns
}

// templatesOf returns the names of the templates in some policies.
func (t *translation) templatesOf(policies []string) (names []string) {
	for _, policy := range policies {
		for _, b := range t.source.Policies[policy].blocks {
			names = append(names, lists.Map(template.FindAllString(b.path, -1), templateName)...)
		}
	}
	return names
}

// addRole puts the joint rights of some policies into the file, and returns the name of their role. It returns none
// if there are no rights, and several if they are too many for one role.
func (t *translation) addRole(policies []string, vars variables) []string {
	r := t.rightsOf(policies, vars)
	rules := r.rules()
	key := fmt.Sprintf("%q %q", policies, rules)
	if names, exists := t.made[key]; exists {
		return names
	}
	var names []string
	for _, spec := range splitRules(rules) {
		name := t.freeName(policies)
		t.File.Roles[name] = spec
		names = append(names, name)
	}
	t.made[key] = names
	for _, policy := range policies {
		if len(policies) == 1 {
			t.used[policy] = true
		} else {
			t.joined[policy] = true
		}
		t.explain(policy, t.patternsOf([]string{policy}, vars))
	}
	t.reportRole(policies, names, r)
	return names
}

func (t *translation) reportRole(policies, names []string, r *rights) {
	origin := "policy " + strings.Join(policies, " with ")
	role := "role " + strings.Join(names, " with ")
	if len(names) > 0 && !slices.Equal(names, policies) {
		t.note(origin, "it is the %s", role)
	}
	for _, lost := range r.lost {
		t.omit(origin, "%s", lost)
	}
	for _, extra := range r.extras {
		t.addExcess(extra.Kind, role, extra.Detail)
	}
	for verb, where := range r.excess {
		if len(where) > 0 {
			bases := sortedSet(lists.Map(where, func(r region) string { return r.base.String() }))
			t.addExcess(verb.String(), role, strings.Join(bases, ", "))
		}
	}
}

// splitRules splits valid rules into roles that keep to the limits.
func splitRules(rules []policyfile.RuleSpec) (roles []policyfile.RoleSpec) {
	for len(rules) > 0 {
		n := min(len(rules), auth.MaxRules)
		for ; n > 1; n-- {
			if _, err := (policyfile.RoleSpec{Rules: rules[:n]}).Item("role"); err == nil {
				break
			}
		}
		roles = append(roles, policyfile.RoleSpec{Rules: rules[:n]})
		rules = rules[n:]
	}
	return roles
}

var notInName = regexp.MustCompile(`[^a-z0-9._-]+`)

// maxStemLength leaves room for a number in a name.
const maxStemLength = 58

// asName returns a text without the characters that no name may have.
func asName(text string) string {
	return strings.TrimLeft(notInName.ReplaceAllString(text, "-"), "._-")
}

// freeName returns a name for the role of some policies. No existing role has that name, and no other policy.
func (t *translation) freeName(policies []string) string {
	named := slices.DeleteFunc(slices.Clone(policies), func(p string) bool { return p == defaultPolicy })
	stem := cmp.Or(strings.Join(named, "."), defaultPolicy)
	stem = cmp.Or(asName(stem), "policy")
	name := stem
	for n := 2; ; n++ {
		_, isRole := t.File.Roles[name]
		_, isPolicy := t.source.Policies[name]
		isOthers := isPolicy && !slices.Equal(policies, []string{name})
		if !isRole && !isOthers && auth.CheckName("name", name) == nil {
			return name
		}
		name = fmt.Sprintf("%.*s-%d", maxStemLength, stem, n)
	}
}

// variablesOf returns the variables in the rules of some roles of the file.
func (t *translation) variablesOf(roles []string) (names []string) {
	for _, role := range roles {
		for _, rule := range t.File.Roles[role].Rules {
			parsed, _ := auth.ParsePattern(rule.Prefix) // rights has no invalid rule.
			names = append(names, parsed.Variables()...)
		}
	}
	return sortedSet(names)
}
