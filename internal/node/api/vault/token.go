package vault

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

const defaultPolicy = "default"

// policiesOf shows a token's roles as policies. Some clients fail on a token that has none.
func policiesOf(token dsv.Login) []string {
	policies := append([]string{defaultPolicy}, token.Roles...)
	slices.Sort(policies)
	return slices.Compact(policies)
}

// tokenMetadata returns what a login has learned of its caller, or nil. Vault's "role" is DSV's binding.
func tokenMetadata(token dsv.Login) map[string]string {
	if token.Binding == "" {
		return token.Metadata
	}
	metadata := map[string]string{"role": token.Binding}
	maps.Copy(metadata, token.Metadata)
	return metadata
}

// requestToken returns the request's token. The caller wipes it.
func (c *call) requestToken() dsv.Secret {
	text, _ := c.protocol.Token(c.R.Header)
	return dsv.SecretOf([]byte(text))
}

// tokenRefusal returns the errors for a request without a valid token. Vault Agent and Vault Proxy log in again only
// if they find the words "invalid token".
func tokenRefusal(c *api.Call) []string {
	if c.R.Header.Get("X-Vault-Token") == "" && c.R.Header.Get("Authorization") == "" {
		return []string{permissionDenied}
	}
	return []string{permissionDenied, "invalid token"}
}

// withToken returns an object with a token as one more member. The caller wipes the result.
func withToken(name string, token dsv.Secret, rest object) []byte {
	quoted := quote(token.Reveal())
	defer clear(quoted)
	return withMember(name, quoted, rest)
}

// lookupSelf is GET auth/token/lookup-self.
func (c *call) lookupSelf() error { return c.sendLookup(c.Session.Bearer(), c.requestToken()) }

// sendLookup describes a token, and wipes its text, which may be empty.
func (c *call) sendLookup(bearer gateway.Bearer, text dsv.Secret) error {
	defer text.Wipe()
	token := bearer.Describe()
	path := "auth/token/create"
	if token.Issuer != "" {
		path = "auth/" + token.Issuer + "/login"
	}
	fields := object{
		"accessor":     token.Accessor,
		"display_name": cmp.Or(bearer.Chain.Label(), token.Name),
		"entity_id":    "",
		"path":         path,
		"type":         "service",
		"policies":     policiesOf(token),
		"meta":         tokenMetadata(token),
		"orphan":       !isChild(bearer),
		"num_uses":     0,
	}
	maps.Copy(fields, lifetimeFields(bearer, token))
	data := withToken("id", text, fields)
	defer clear(data)
	return c.sendEnvelope(http.StatusOK, data, null)
}

// sendToken answers with a token, and wipes it. Every token is reported as renewable, because some clients never
// replace a token that is not.
func (c *call) sendToken(token dsv.Login, orphan bool) error {
	return c.sendAuth(token, orphan, true)
}

// sendAuth is sendToken for a client that may have asked for a token that is not renewable.
func (c *call) sendAuth(token dsv.Login, orphan, renewable bool) error {
	defer token.Token.Wipe()
	auth := withToken("client_token", token.Token, object{
		"accessor":        token.Accessor,
		"policies":        policiesOf(token),
		"token_policies":  policiesOf(token),
		"metadata":        tokenMetadata(token),
		"lease_duration":  token.TTL,
		"renewable":       renewable,
		"entity_id":       "",
		"token_type":      "service",
		"orphan":          orphan,
		"mfa_requirement": nil,
		"num_uses":        0,
	})
	defer clear(auth)
	return c.sendEnvelope(http.StatusOK, null, auth)
}

// createChild is POST auth/token/create.
func (c *call) createChild() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	lifetime, renewable, err := childLifetime(body)
	if err != nil {
		return err
	}
	label := strings.TrimSuffix("token-"+body.text("display_name"), "-") // Terraform replaces a token that shows another.
	roles, err := childRoles(body.list("policies"), c.Session.Describe())
	bodyErr := checkChild(body)
	if err := cmp.Or(err, bodyErr); err != nil {
		return err
	}
	child, err := c.Gateway.Logins.CreateChildFromSpec(c.Context(), c.Session, gateway.ChildSpec{Lifetime: lifetime, Roles: roles, Label: label})
	if err != nil {
		return err
	}
	c.warnIfCapped(lifetime.TTL, child)
	return c.sendAuth(child, false, renewable)
}

// childRoles returns the roles that a child with the given policies keeps, or nil for all of them. A caller who asks
// for fewer rights must never get all of the parent's.
func childRoles(policies []string, parent dsv.Login) ([]string, error) {
	var kept []string
	parentHas := func(role string) bool { return slices.Contains(parent.Roles, role) }
	for _, policy := range policies {
		switch role := storedName(policy, parentHas); {
		case parentHas(role):
			kept = append(kept, role)
		case policy != defaultPolicy:
			return nil, invalid("child policies must be subset of parent: %.80q is no role of the parent token", policy)
		}
	}
	isKept := func(role string) bool { return slices.Contains(kept, role) }
	switch {
	case len(policies) > 0 && len(kept) == 0:
		return nil, invalid("the policy default grants nothing in DSV: name roles of the parent token, or leave policies out")
	case lists.Count(parent.Roles, isKept) == len(parent.Roles):
		return nil, nil
	}
	return kept, nil
}

// checkChild refuses the options of Vault's tokens that a child token cannot honor.
func checkChild(body *params) error {
	switch {
	case body.integer("num_uses") != 0:
		return invalid("DSV does not count the uses of a token: leave num_uses out, and give a short ttl")
	case body.boolean("no_parent"):
		return invalid("a child token of DSV ends with its parent: leave no_parent out")
	case body.text("id") != "", body.text("entity_alias") != "":
		return invalid("DSV chooses a token's id, and has no entities: leave id and entity_alias out")
	}
	return body.err
}

// revokeSelf is POST auth/token/revoke-self.
func (c *call) revokeSelf() error {
	if err := c.Gateway.Logins.RevokeSelf(c.Context(), c.Session); err != nil {
		return err
	}
	return c.replyEmpty()
}
