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
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// pitfall is a form of value that users write with a meaning that a binding does not give it.
type pitfall struct {
	pattern func() *regexp.Regexp
	why     string
}

func newPitfall(form, why string) pitfall { return pitfall{lazy.Regexp(form), why} }

var (
	negation = newPitfall(`^\s*!`, "does not exclude anything, since bindings have no exclusions: list the values to admit. "+
		`If the ! belongs to the name, write \!`)
	asList     = newPitfall(`[,|;]`, "is read as one value, not as a list: repeat the flag, or write a YAML list")
	asTemplate = newPitfall(`\$[{(A-Z_]|\{\{`, "has a variable that nothing has filled in")
	asPattern  = newPitfall(`[?\[\]{}^]|\$$|\\\.|\.\+`, "is not read as a glob or a regular expression: only a * at the start or the end is special")
	blank      = newPitfall(`\s`, "has white space")

	refPitfalls = []pitfall{
		asTemplate, asPattern, asList, blank,
		newPitfall(`^refs/`, "would be looked for below refs/heads/ or refs/tags/: give the name alone, like main"),
		newPitfall(`[~:\\]|\.\.|^/|/$`, "is not a name that Git allows"),
	}
	repositoryPitfalls = []pitfall{
		newPitfall(`:|^(www\.)?git(hub|lab)\.com/|\.git$|^/|/$`, "is a URL: give the path alone, like acme/shop"),
		asTemplate, asPattern, asList, blank,
	}
	accountPitfalls = []pitfall{
		asTemplate, asPattern, asList,
		newPitfall(`^[^/]*\*`, "has a * in its namespace. For all namespaces, fill a variable: --var namespace="+auth.NamespaceClaim),
		newPitfall(`[^a-z0-9./*-]|/.*/`, "is not a service account: write NAMESPACE/NAME, in lower case"),
	}
	emailPitfalls = []pitfall{
		asTemplate, asPattern, asList, blank,
		newPitfall(`^@|^[^@]*[^@*]$|[<>]|@$`, "is not an email address: write one like bea@example.com, or a whole domain like *@example.com"),
	}
	audiencePitfalls = []pitfall{newPitfall(`\*`, "is compared literally, since an audience cannot have a wildcard: name each one")}

	// softPitfalls are for claims that can have any text. Such a value may be intended, so it gets only a warning.
	softPitfalls = []pitfall{
		asTemplate, asPattern,
		newPitfall(`^[^=]*,[^=]*$`, asList.why), // The name of a group in LDAP has commas and equal signs.
		newPitfall(`^\s|\s$`, "begins or ends with white space"),
		newPitfall(`^["'].*["']$`, "includes its quotes in the comparison"),
		newPitfall(`^[=~]`, "includes its first character in the comparison, since NAME=VALUE is the only supported test"),
		newPitfall(`[/:]\.\*$|^\.\*`, asPattern.why),
	}
)

// explainPitfall returns the message of the first pitfall that matches value, or "".
func explainPitfall(name, value string, pitfalls ...pitfall) string {
	i := slices.IndexFunc(pitfalls, func(t pitfall) bool { return t.pattern().MatchString(value) })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("the %s %.100q %s", name, value, pitfalls[i].why)
}

// valueCheck collects what is wrong or doubtful about the values of a spec.
type valueCheck struct {
	err      error
	warnings []string
}

// check returns values without their escapes.
// It refuses a value that matches one of pitfalls, and warns of one that matches one of soft.
func (c *valueCheck) check(name string, values Values, pitfalls, soft []pitfall) (plain Values) {
	for _, value := range values {
		if fault := cmp.Or(explainPitfall(name, value, negation), explainPitfall(name, strings.TrimPrefix(value, `\!`), pitfalls...)); fault != "" {
			c.refuse("%s", fault)
		}
		if warning := explainPitfall(name, value, soft...); warning != "" {
			c.warnings = append(c.warnings, warning)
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
		c.refuse("the claim %.100q is read as a plain name, since NAME=VALUE is the only supported test: list the values to admit", claim)
	case claim == auth.NamespaceClaim[1:]:
		c.refuse("the claim %s is nested, so it begins with a slash: %s", claim, auth.NamespaceClaim)
	}
}

// checkValues returns the spec without the escapes in its values, and warnings about values that may not mean what
// their author expects.
func (s BindingSpec) checkValues() (_ BindingSpec, warnings []string, _ error) {
	var c valueCheck
	s.Repository = c.check("repository", s.Repository, repositoryPitfalls, nil)
	s.Project = c.check("project", s.Project, repositoryPitfalls, nil)
	s.Branch = c.check("branch", s.Branch, refPitfalls, softPitfalls)
	s.Tag = c.check("tag", s.Tag, refPitfalls, softPitfalls)
	s.ServiceAccount = c.check("service account", s.ServiceAccount, accountPitfalls, nil)
	s.Email = c.check("email", s.Email, emailPitfalls, nil)
	s.Audience = c.check("audience", s.Audience, audiencePitfalls, softPitfalls)
	s.Environment = c.check("environment", s.Environment, nil, softPitfalls)
	s.Subject = c.check("subject", s.Subject, nil, softPitfalls)
	s.Group = c.check("group", s.Group, nil, softPitfalls)
	s.Claims = maps.Clone(s.Claims)
	for _, claim := range slices.Sorted(maps.Keys(s.Claims)) {
		c.checkClaimName(claim)
		s.Claims[claim] = c.check("value of "+claim, s.Claims[claim], nil, softPitfalls)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Vars)) {
		c.checkClaimName(s.Vars[name])
	}
	return s, c.warnings, c.err
}

var storedNegation = regexp.MustCompile(`^(refs/(heads|tags)/)?!`)

// negationWarnings warns of the values of a stored binding that look like exclusions, but are none.
func negationWarnings(b dsv.Binding) (warnings []string) {
	for _, claim := range slices.Sorted(maps.Keys(b.Claims)) {
		for _, value := range b.Claims[claim] {
			if storedNegation.MatchString(value) {
				warnings = append(warnings, fmt.Sprintf("the value %.100q of %s excludes nothing: its ! is compared literally", value, claim))
			}
		}
	}
	return warnings
}

// exclusionMark finds the signs with which other tools exclude a value, or its last segment.
var exclusionMark = lazy.Regexp(`(^|[/:])([!^~-]|not )`)

// falseExclusions reports the values that look like exclusions from a wildcard, which admits them all the same.
func falseExclusions(b dsv.Binding) (leaks []string) {
	for _, claim := range slices.Sorted(maps.Keys(b.Claims)) {
		others := auth.Condition{Values: slices.DeleteFunc(slices.Clone(b.Claims[claim]), exclusionMark().MatchString)}
		for _, value := range b.Claims[claim] {
			if meant := exclusionMark().ReplaceAllString(value, "$1"); meant != value && others.Accepts(meant) {
				leaks = append(leaks, fmt.Sprintf("the value %.100q of %s looks like an exclusion, but another value admits %.100q. "+
					"Bindings have no exclusions: list the values to admit", value, claim, meant))
			}
		}
	}
	return leaks
}

// unfilledVariableWarnings warns of the variables in the roles that a binding does not fill.
func unfilledVariableWarnings(b dsv.Binding, roles []*auth.Role) (warnings []string) {
	for _, role := range roles {
		for _, variable := range variablesOf(role) {
			if b.Variables[variable] == "" {
				warnings = append(warnings, fmt.Sprintf("nothing fills {%s} in the role %s, so those rules grant nothing: "+
					"give --var %[1]s=CLAIM", variable, role.Name))
			}
		}
	}
	return warnings
}

// unusedVariables reports the variables of a binding that confine nobody. It returns nothing unless all roles are known.
func unusedVariables(b dsv.Binding, roles []*auth.Role) (leaks []string) {
	if len(roles) < len(b.Roles) {
		return nil
	}
	for _, variable := range slices.Sorted(maps.Keys(b.Variables)) {
		uses := func(role *auth.Role) bool { return slices.Contains(variablesOf(role), variable) }
		if !slices.ContainsFunc(roles, uses) {
			leaks = append(leaks, fmt.Sprintf("none of its roles has {%s}, so its logins get the same rights whatever %s is: "+
				"write {%[1]s} into a rule, or leave the variable out", variable, b.Variables[variable]))
		}
	}
	return leaks
}

func variablesOf(role *auth.Role) (names []string) {
	for _, rule := range role.Rules {
		names = append(names, rule.Pattern.Variables()...)
	}
	return sortedSet(names)
}
