package policyfile

// This file finds values in a binding that seem to mean more than they do, such as a list or a regular expression.
// These checks are not part of the log's rules, so stored bindings keep their meaning.

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// pitfall is a form of value that users write with a meaning that a binding does not give it.
type trap struct {
	form func() *regexp.Regexp
	why  string
}

func newTrap(form, why string) trap { return trap{lazy.Regexp(form), why} }

var (
	negation = newTrap(`^\s*!`, `would exclude nothing, since a binding only admits: list what it is to admit. `+
		`If the ! belongs to the name, write \!`)
	asList     = newTrap(`[,|;]`, "is one value, and no list: repeat the flag, or write a YAML list")
	asTemplate = newTrap(`\$[{(A-Z_]|\{\{`, "has a variable that nothing has filled in")
	asPattern  = newTrap(`[?\[\]{}^]|\$$|\\\.|\.\+`, "is no glob and no regular expression: only a * at the start or the end is special")
	blank      = newTrap(`\s`, "has white space")

	refTraps = []trap{
		asTemplate, asPattern, asList, blank,
		newTrap(`^refs/`, "would be looked for below refs/heads/ or refs/tags/: give the name alone, like main"),
		newTrap(`[~:\\]|\.\.|^/|/$`, "is no name that Git allows"),
	}
	repositoryTraps = []trap{
		newTrap(`:|^(www\.)?git(hub|lab)\.com/|\.git$|^/|/$`, "is an address: give the path alone, like acme/shop"),
		asTemplate, asPattern, asList, blank,
	}
	accountTraps = []trap{
		asTemplate, asPattern, asList,
		newTrap(`^[^/]*\*`, "has a * in its namespace. For all namespaces, fill a variable: --var namespace="+auth.NamespaceClaim),
		newTrap(`[^a-z0-9./*-]|/.*/`, "is no service account: write NAMESPACE/NAME, in lower case"),
	}
	emailTraps = []trap{
		asTemplate, asPattern, asList, blank,
		newTrap(`^@|^[^@]*[^@*]$|[<>]|@$`, "is no address: write one like bea@example.com, or a whole domain like *@example.com"),
	}
	audienceTraps = []trap{newTrap(`\*`, "is compared as it is, since an audience has no wildcard: name each one")}

	// softPitfalls are for claims that can have any text. Such a value may be intended, so it gets only a warning.
	doubts = []trap{
		asTemplate, asPattern,
		newTrap(`^[^=]*,[^=]*$`, asList.why), // The name of a group in LDAP has commas and equal signs.
		newTrap(`^\s|\s$`, "begins or ends with white space"),
		newTrap(`^["'].*["']$`, "is compared with its quotes"),
		newTrap(`^[=~]`, "is compared with its first character, since the only test is NAME=VALUE"),
		newTrap(`[/:]\.\*$|^\.\*`, asPattern.why),
	}
)

// explainPitfall returns the message of the first pitfall that matches value, or "".
func sprung(name, value string, traps ...trap) string {
	i := slices.IndexFunc(traps, func(t trap) bool { return t.form().MatchString(value) })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("the %s %.100q %s", name, value, traps[i].why)
}

// valueCheck collects what is wrong or doubtful about the values of a spec.
type valueCheck struct {
	err      error
	warnings []string
}

// check returns values without their escapes.
// It refuses a value that matches one of pitfalls, and warns of one that matches one of soft.
func (c *valueCheck) check(name string, values Values, traps, doubts []trap) (plain Values) {
	for _, value := range values {
		if fault := cmp.Or(sprung(name, value, negation), sprung(name, strings.TrimPrefix(value, `\!`), traps...)); fault != "" {
			c.refuse("%s", fault)
		}
		if doubt := sprung(name, value, doubts...); doubt != "" {
			c.warnings = append(c.warnings, doubt)
		}
		if strings.HasPrefix(value, `\!`) {
			value = value[1:]
		}
		plain = append(plain, value)
	}
	return plain
}

func (c *valueCheck) refuse(format string, args ...any) {
	c.err = cmp.Or(c.err, fmt.Errorf(format, args...))
}

// checkClaimName refuses the name of a claim that has part of a comparison in it, as in ref!=main.
func (c *valueCheck) checkClaimName(claim string) {
	switch {
	case strings.Trim(claim, "!<>~^*$ ") != claim:
		c.refuse("the claim %.100q is taken as a name, since the only test is NAME=VALUE: list the values that it is to admit", claim)
	case claim == auth.NamespaceClaim[1:]:
		c.refuse("the claim %s is nested, so it begins with a slash: %s", claim, auth.NamespaceClaim)
	}
}

// checkValues returns the spec without the escapes in its values, and warnings about values that may not mean what
// their author expects.
func (s BindingSpec) checkValues() (_ BindingSpec, warnings []string, _ error) {
	var c valueCheck
	s.Repository = c.check("repository", s.Repository, repositoryTraps, nil)
	s.Project = c.check("project", s.Project, repositoryTraps, nil)
	s.Branch = c.check("branch", s.Branch, refTraps, doubts)
	s.Tag = c.check("tag", s.Tag, refTraps, doubts)
	s.ServiceAccount = c.check("service account", s.ServiceAccount, accountTraps, nil)
	s.Email = c.check("email", s.Email, emailTraps, nil)
	s.Audience = c.check("audience", s.Audience, audienceTraps, doubts)
	s.Environment = c.check("environment", s.Environment, nil, doubts)
	s.Subject = c.check("subject", s.Subject, nil, doubts)
	s.Group = c.check("group", s.Group, nil, doubts)
	s.Claims = maps.Clone(s.Claims)
	for _, claim := range slices.Sorted(maps.Keys(s.Claims)) {
		c.checkClaimName(claim)
		s.Claims[claim] = c.check("value of "+claim, s.Claims[claim], nil, doubts)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Vars)) {
		c.checkClaimName(s.Vars[name])
	}
	return s, c.warnings, c.err
}

var storedNegation = regexp.MustCompile(`^(refs/(heads|tags)/)?!`)

// negationWarnings warns of the values of a stored binding that look like exclusions, but are none.
func falseExclusions(b dsv.Binding) (warnings []string) {
	for _, claim := range slices.Sorted(maps.Keys(b.Claims)) {
		for _, value := range b.Claims[claim] {
			if storedNegation.MatchString(value) {
				warnings = append(warnings, fmt.Sprintf("the value %.100q of %s excludes nothing: its ! is compared as it is", value, claim))
			}
		}
	}
	return warnings
}

// variableWarnings warns where the variables of a binding do not match those of its roles.
// It returns nothing unless all the roles are known.
func variableWarnings(b dsv.Binding, roles []*auth.Role) (warnings []string) {
	if len(roles) < len(b.Roles) {
		return nil
	}
	used := map[string]bool{}
	for _, role := range roles {
		for _, variable := range variablesOf(role) {
			used[variable] = true
			if b.Variables[variable] == "" {
				warnings = append(warnings, fmt.Sprintf("nothing fills {%s} in the role %s, so those rules grant nothing: "+
					"give --var %[1]s=CLAIM", variable, role.Name))
			}
		}
	}
	for _, variable := range slices.Sorted(maps.Keys(b.Variables)) {
		if !used[variable] {
			warnings = append(warnings, fmt.Sprintf("none of its roles has {%s}, so its logins get the same rights whatever %s is",
				variable, b.Variables[variable]))
		}
	}
	return warnings
}

func variablesOf(role *auth.Role) (names []string) {
	for _, rule := range role.Rules {
		names = append(names, rule.Pattern.Variables()...)
	}
	return sortedSet(names)
}
