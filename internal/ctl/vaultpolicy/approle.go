package vaultpolicy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// appRole is a role of the method approle. A token of DSV takes the place of its two ids.
type appRole struct {
	loginRole
	NeedsSecret bool  `json:"bind_secret_id"`
	SecretCIDRs []any `json:"secret_id_bound_cidrs"`
	SecretUses  int   `json:"secret_id_num_uses"`
	SecretTTL   int64 `json:"secret_id_ttl"`
}

// addAppRoles adds the roles that each AppRole needs, and reports the command that creates its token. It runs after
// the policies have their own roles, so that those keep their names and variables.
func (t *translation) addAppRoles() {
	taken := map[string]bool{}
	for _, m := range t.source.methods {
		switch about := "auth/" + m.path; {
		case m.refusal != nil:
			t.omit(about, "its AppRoles each need a token, but cannot be read: %v", m.refusal)
		case m.isAppRole() && len(m.appRoles) == 0:
			t.omit(about, "it has no AppRole")
		}
		for _, name := range slices.Sorted(maps.Keys(m.appRoles)) {
			token := tokenName(strings.TrimPrefix(m.path+"/"+name, "approle/"), taken)
			taken[token] = true
			t.addAppRole("auth/"+m.path+"/role/"+name, token, m.appRoles[name])
		}
	}
}

func (t *translation) addAppRole(about, token string, role appRole) {
	policies, err := t.policiesOf(role.loginRole)
	if err != nil {
		t.omit(about, "no token, since %v", err)
		return
	}
	roles := t.rolesFor(policies, nil) // A token fills no variable.
	if len(roles) == 0 {
		t.omit(about, "no token, since its policies grant no right to a secret")
		return
	}
	command := fmt.Sprintf("dsvctl token create %s --role %s --ttl %s --out %[1]s.token", token, strings.Join(roles, " --role "), role.ttlFlag())
	t.Tokens = append(t.Tokens, Finding{About: about, Detail: command})
	for _, difference := range role.differences() {
		t.note(about, "%s", difference)
	}
}

// ttlFlag formats the lifetime of a secret_id for --ttl, where 0d also means no limit.
func (r appRole) ttlFlag() string {
	const day = 24 * 60 * 60
	if r.SecretTTL%day == 0 {
		return fmt.Sprintf("%dd", r.SecretTTL/day)
	}
	return minLimit(r.SecretTTL).String()
}

// differences names the settings of the role that a token of DSV cannot have.
func (r appRole) differences() (all []string) {
	if len(r.SecretCIDRs) > 0 || len(r.CIDRs) > 0 || r.BindsIP {
		all = append(all, "Vault binds it to addresses, and its token works from anywhere")
	}
	if r.SecretUses > 0 || r.Uses > 0 {
		all = append(all, "Vault limits its number of uses, and DSV counts none")
	}
	if max(r.TTL, r.MaxTTL, r.ExplicitMaxTTL, r.Period) > 0 {
		all = append(all, "its lifetimes do not come: a login lasts an hour, and can be renewed for 32 days")
	}
	if !r.NeedsSecret {
		all = append(all, "its clients must now send a secret_id too")
	}
	return all
}

// tokenName returns a name that is not taken, and that a shell reads as one word.
func tokenName(role string, taken map[string]bool) string {
	stem := fmt.Sprintf("%.*s", maxStemLength, cmp.Or(asName(strings.ToLower(role)), "approle"))
	name := stem
	for n := 2; taken[name]; n++ {
		name = fmt.Sprintf("%s-%d", stem, n)
	}
	return name
}
