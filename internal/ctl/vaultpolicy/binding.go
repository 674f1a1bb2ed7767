package vaultpolicy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// These are claims in the JWT of a pod.
const (
	accountClaim    = "/kubernetes.io/serviceaccount/name"
	accountUIDClaim = "/kubernetes.io/serviceaccount/uid"
)

// namespaceVariable has the name of Vault's metadata for a pod's namespace.
const namespaceVariable = "service_account_namespace"

// loginRole is a role of the method jwt or kubernetes.
type loginRole struct {
	lifetimes
	Policies        []string `json:"token_policies"`
	NoDefaultPolicy bool     `json:"token_no_default_policy"`
	PolicyTemplates bool     `json:"token_policies_template_claims"`
	CIDRs           []any    `json:"token_bound_cidrs"`
	BindsIP         bool     `json:"token_strictly_bind_ip"`
	Uses            int      `json:"token_num_uses"`

	Type          string            `json:"role_type"`
	Audiences     []string          `json:"bound_audiences"`
	Subject       string            `json:"bound_subject"`
	Claims        map[string]any    `json:"bound_claims"`
	ClaimsType    string            `json:"bound_claims_type"`
	ClaimMappings map[string]string `json:"claim_mappings"`
	UserClaim     string            `json:"user_claim"`
	UserIsPointer bool              `json:"user_claim_json_pointer"`
	GroupsClaim   string            `json:"groups_claim"`

	Accounts          []string `json:"bound_service_account_names"`
	Namespaces        []string `json:"bound_service_account_namespaces"`
	NamespaceSelector string   `json:"bound_service_account_namespace_selector"`
	Audience          string   `json:"audience"`
	AliasSource       string   `json:"alias_name_source"`
}

// check refuses a role with a restriction that no binding can express.
func (r loginRole) check() error {
	switch {
	case r.Type == "oidc":
		return errors.New("it is for browsers: set up single sign-on, and use dsvctl login")
	case len(r.CIDRs) > 0 || r.BindsIP:
		return errors.New("it binds tokens to addresses, which no binding can")
	case r.Uses > 0:
		return errors.New("it has token_num_uses, and DSV counts no uses")
	case r.PolicyTemplates:
		return errors.New("claims choose its policies: make a binding for each value")
	case strings.HasPrefix(r.UserClaim, "/") && !r.UserIsPointer:
		return errors.New("its user_claim is no JSON pointer in Vault, and would be one in a binding")
	case r.NamespaceSelector != "" && len(r.Namespaces) == 0:
		return errors.New("it selects namespaces by their labels, which no JWT has")
	}
	return nil
}

// demandsAnyGroup reports whether only groups_claim makes Vault refuse a JWT that lacks that claim.
func (r loginRole) demandsAnyGroup() bool {
	_, isBound := r.Claims[r.GroupsClaim]
	isSubject := r.GroupsClaim == "sub" && r.Subject != ""
	return r.GroupsClaim != "" && !isBound && !isSubject
}

// addBinding adds the binding for a login role, or returns why there is none.
func (t *translation) addBinding(path string, m method, issuer policyfile.IssuerSpec, role loginRole) error {
	policies, err := t.policiesOf(role)
	if err := cmp.Or(role.check(), err); err != nil {
		return err
	}
	var binding policyfile.BindingSpec
	var notes []string
	if m.isKubernetes() {
		binding, notes = role.podBinding(t.options.Audiences[m.path], issuer.URL)
	} else if binding, err = role.jwtBinding(t.options.Audiences[m.path]); err != nil {
		return err
	}
	if role.demandsAnyGroup() {
		binding.Claims[role.GroupsClaim] = policyfile.Values{"*"}
		notes = append(notes, fmt.Sprintf("it refuses a JWT without a group in %s, where Vault also takes an empty list", role.GroupsClaim))
	}
	notes = append(notes, role.lifetimes.apply(&binding, m.tuning)...)

	vars, claims := role.variables(m)
	if binding.Role = t.rolesFor(policies, vars); len(binding.Role) == 0 {
		return errors.New("its policies grant no right to a secret")
	}
	for _, name := range t.variablesOf(binding.Role) {
		binding.Vars[name] = claims[name]
		if !m.isKubernetes() {
			notes = append(notes, fmt.Sprintf("it refuses a JWT unless the claim %s is 1 to 63 of [A-Za-z0-9._-]", claims[name]))
		}
	}
	if _, err := binding.Item(path); err != nil {
		return fmt.Errorf("it gives no valid binding: %v", err)
	}

	t.File.Bindings[path] = binding
	about := "binding " + path
	for _, note := range notes {
		t.note(about, "%s", note)
	}
	if m.isKubernetes() {
		t.addExcess(excessKubernetes, about, "pods in "+strings.Join(role.Namespaces, ", "))
	}
	t.checkIdentities(about, policies, vars)
	return nil
}

// policiesOf returns the policies of a role's tokens. As in Vault, one that does not exist has no effect.
func (t *translation) policiesOf(role loginRole) (policies []string, _ error) {
	names := role.Policies
	if !role.NoDefaultPolicy {
		names = append([]string{defaultPolicy}, names...)
	}
	for _, name := range policyNames(names) {
		if t.source.unreadable[name] != nil {
			return nil, fmt.Errorf("its policy %s cannot be read", name)
		}
		if _, exists := t.source.Policies[name]; exists {
			policies = append(policies, name)
		}
	}
	return policies, nil
}

func (r loginRole) podBinding(audience, issuerURL string) (binding policyfile.BindingSpec, notes []string) {
	binding = policyfile.BindingSpec{
		Audience: policyfile.Values{cmp.Or(r.Audience, audience, issuerURL)},
		Claims:   map[string]policyfile.Values{auth.NamespaceClaim: r.Namespaces, accountClaim: r.Accounts},
		Vars:     map[string]string{},
	}
	if strings.Contains(strings.Join(r.Namespaces, ""), "*") { // Only a binding with this variable may leave that open.
		binding.Vars[namespaceVariable] = auth.NamespaceClaim
	}
	if r.Audience == "" && audience == "" {
		notes = append(notes, "Vault names no audience, so it takes the issuer's URL. If the pods' JWTs have another, give --audience")
	}
	if r.NamespaceSelector != "" {
		notes = append(notes, "it admits only the namespaces that the role names, and not those that it selects by labels")
	}
	return binding, notes
}

func (r loginRole) jwtBinding(audience string) (binding policyfile.BindingSpec, err error) {
	binding = policyfile.BindingSpec{Audience: r.Audiences, Claims: map[string]policyfile.Values{}, Vars: map[string]string{}}
	if len(r.Audiences) == 0 {
		if audience == "" {
			return binding, errors.New("it has no bound_audiences, and a binding needs one: give --audience")
		}
		binding.Audience = policyfile.Values{audience}
	}
	if r.UserClaim != "sub" {
		binding.NameClaim = r.UserClaim
	}
	for _, claim := range slices.Sorted(maps.Keys(r.Claims)) {
		if binding.Claims[claim], err = boundValues(claim, r.Claims[claim], r.ClaimsType == "glob"); err != nil {
			return binding, err
		}
	}
	if r.Subject != "" {
		binding.Subject, err = boundValues("sub", r.Subject, false)
	}
	return binding, err
}

// boundValues returns what Vault binds a claim to, which is a scalar or a list, as a binding spells it.
func boundValues(claim string, bound any, globs bool) (values policyfile.Values, _ error) {
	for _, value := range auth.ClaimValues(map[string]any{"bound": bound}, "bound") {
		if !globs && strings.Contains(value, "*") {
			return nil, fmt.Errorf("the * in its value of %s is no wildcard in Vault, and would be one in a binding", claim)
		}
		if strings.HasPrefix(value, `\!`) {
			return nil, fmt.Errorf(`the \! in its value of %s is no escape in Vault, and would be one in a binding`, claim)
		}
		if strings.HasPrefix(value, "!") {
			value = `\` + value
		}
		values = append(values, value)
	}
	return values, nil
}

// variables returns the variables for the templates that a login through the role fills, and the claim of each.
func (r loginRole) variables(m method) (vars variables, claims map[string]string) {
	vars, claims = variables{}, map[string]string{}
	add := func(field, name, claim string) {
		if auth.IsVariableName(name) && claims[name] == "" {
			vars["identity.entity.aliases."+m.Accessor+"."+field] = name
			claims[name] = claim
		}
	}
	mappings := r.ClaimMappings
	if m.isKubernetes() {
		mappings = map[string]string{
			auth.NamespaceClaim: namespaceVariable,
			accountClaim:        "service_account_name",
			accountUIDClaim:     "service_account_uid",
		}
	}
	for claim, key := range mappings {
		add("metadata."+key, key, claim)
	}
	if !m.isKubernetes() {
		add("name", "alias", r.UserClaim)
	} else if r.AliasSource == "serviceaccount_uid" {
		add("name", "alias", accountUIDClaim)
	}
	return vars, claims
}
