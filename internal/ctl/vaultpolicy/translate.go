package vaultpolicy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// defaultPolicy is the policy that Vault adds to every token.
const defaultPolicy = "default"

// Source is what a Vault says about access.
type Source struct {
	Policies  map[string]Policy // by their names, in lower case
	Mounts    []Mount
	Namespace string // of Vault, to which all paths are relative

	unreadable map[string]error // the server's policies that Parse refuses
	methods    []method
	identities []identity
	mfa        []string // the names of login enforcements
}

// Options supply what a source lacks.
type Options struct {
	Sets      [][]string        // policies that tokens have together
	Variables map[string]string // the template that each variable stands for

	// These have the path of a login's mount as their key.
	IssuerURLs map[string]string
	KeysFiles  map[string]string
	Audiences  map[string]string // for roles that name none
}

// Result is an access file, and how it differs from its source.
type Result struct {
	Report
	File policyfile.Document
}

type translation struct {
	Result
	source  *Source
	options Options
	mounts  []Mount
	known   map[string]*rights  // by their policies and variables
	made    map[string][]string // the roles for some policies and their rules
	used    map[string]bool     // the policies that have been translated alone
	joined  map[string]bool     // the policies that are a part of a joint role
}

// Translate makes a role of each policy and of each set whose policies restrict each other, an issuer of each mount for
// JWT or Kubernetes logins, and a binding of each of its roles. It fails only for a fault in the mounts or options.
func Translate(source *Source, options Options) (*Result, error) {
	mounts, err := assignNamespaces(source.Mounts, source.Namespace)
	if err != nil {
		return nil, err
	}
	t := &translation{
		Result:  Result{File: policyfile.NewDocument()},
		source:  source,
		options: options,
		mounts:  mounts,
		known:   map[string]*rights{},
		made:    map[string][]string{},
		used:    map[string]bool{},
		joined:  map[string]bool{},
	}
	vars, err := t.givenVariables()
	if err := errors.Join(err, t.checkSets(), t.checkLoginOptions()); err != nil {
		return nil, err
	}
	for _, m := range source.methods {
		if err := t.addMethod(m); err != nil {
			return nil, err
		}
	}
	for _, set := range options.Sets {
		t.addSet(policyNames(set), vars)
	}
	for _, name := range slices.Sorted(maps.Keys(source.Policies)) {
		t.addPolicy(name, vars)
	}
	t.addAppRoles()
	for name, err := range source.unreadable {
		t.omit("policy "+name, "%v", err)
	}
	t.reportIdentities()
	t.Report = t.sorted()
	return &t.Result, nil
}

func (t *translation) givenVariables() (variables, error) {
	vars := variables{}
	for _, name := range slices.Sorted(maps.Keys(t.options.Variables)) {
		text := templateName(t.options.Variables[name])
		switch {
		case !auth.IsVariableName(name):
			return nil, fmt.Errorf("the variable %.40q must be 1 to 32 of [A-Za-z0-9_-], and begin with a letter", name)
		case vars[text] != "":
			return nil, fmt.Errorf("the variables %s and %s have the same template: keep one of them", vars[text], name)
		case !slices.Contains(t.templatesOf(slices.Collect(maps.Keys(t.source.Policies))), text):
			return nil, fmt.Errorf("no policy has the template %.200q of the variable %s", text, name)
		}
		vars[text] = name
	}
	return vars, nil
}

func (t *translation) checkSets() error {
	for _, name := range policyNames(slices.Concat(t.options.Sets...)) {
		if _, exists := t.source.Policies[name]; !exists {
			return fmt.Errorf("a set has the policy %.100q, which was not read", name)
		}
	}
	return nil
}

// addPolicy gives a policy a role of its own, unless it has one or counts only in joint roles.
func (t *translation) addPolicy(name string, vars variables) {
	alone := []string{name}
	grantsNothing := len(t.rightsOf(alone, vars).rules()) == 0
	if t.used[name] || t.joined[name] && grantsNothing {
		return
	}
	t.addRole(alone, vars)
	if grantsNothing && name != defaultPolicy {
		t.omit("policy "+name, "no role, since nothing of it grants a right to a secret")
	}
}

func (t *translation) addSet(policies []string, vars variables) {
	about := "set " + strings.Join(policies, ",")
	if _, exists := t.source.Policies[defaultPolicy]; exists {
		policies = policyNames(append(policies, defaultPolicy))
	}
	if roles := t.rolesFor(policies, vars); len(roles) > 0 {
		t.note(about, "give its tokens --role %s", strings.Join(roles, " --role "))
	} else {
		t.omit(about, "it grants no right to a secret")
	}
}

// policyNames returns names as Vault compares them, sorted.
func policyNames(names []string) (plain []string) {
	for _, name := range names {
		plain = append(plain, strings.ToLower(strings.TrimSpace(name)))
	}
	return sortedSet(plain)
}
