package vaultpolicy

import (
	"slices"
	"strings"
)

// identity is an entity or a group of Vault. DSV has neither.
type identity struct {
	Name     string
	Policies []string
	Disabled bool
}

// reportIdentities reports what Vault's identities grant and forbid.
func (t *translation) reportIdentities() {
	hasLogins := len(t.File.Bindings) > 0
	for _, i := range t.source.identities {
		if len(i.Policies) > 0 {
			t.omit(i.Name, "no binding gives its policies %s: bind their roles to its claims", strings.Join(i.Policies, ", "))
		}
		if i.Disabled && hasLogins {
			t.addExcess(excessIdentity, i.Name, "it is disabled, and a binding may admit it")
		}
	}
	if hasLogins {
		for _, name := range t.source.mfa {
			t.addExcess(excessIdentity, "login enforcement "+name, "no binding asks for a second factor")
		}
	}
}

// checkIdentities reports the policies of identities that would restrict a binding. Nobody knows who will log in, so
// each identity counts.
func (t *translation) checkIdentities(binding string, policies []string, vars variables) {
	var others []string
	for _, i := range t.source.identities {
		others = append(others, i.Policies...)
	}
	alone := t.rightsOf(policies, vars)
	restricting := slices.DeleteFunc(policyNames(others), func(other string) bool {
		joint := t.rightsOf(policyNames(append([]string{other}, policies...)), vars)
		return t.source.unreadable[other] == nil && joint.includes(alone)
	})
	if len(restricting) > 0 {
		t.addExcess(excessIdentity, binding, "Vault restricts those whose entity or group has the policy "+strings.Join(restricting, " or "))
	}
}
