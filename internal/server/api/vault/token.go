package vault

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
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

// self describes the request's token. The caller wipes its field Token.
func (c *call) self() dsv.Login {
	self := c.Session.Describe()
	text, _ := c.protocol.Token(c.R.Header)
	self.Token = dsv.SecretOf([]byte(text))
	return self
}

// withToken returns an object with a token as one more member. The caller wipes the result.
func withToken(name string, token dsv.Secret, rest object) []byte {
	quoted := quote(token.Reveal())
	defer clear(quoted)
	return withMember(name, quoted, rest)
}

// lookupSelf is GET auth/token/lookup-self.
func (c *call) lookupSelf() error { return c.sendLookup(c.self()) }

// sendLookup describes a token, and wipes it. A token tells its end and not its beginning, so the answer counts
// from now. Clients that add creation_ttl to creation_time then get the right end.
func (c *call) sendLookup(token dsv.Login) error {
	defer token.Token.Wipe()
	path := "auth/token/create"
	if token.Issuer != "" {
		path = "auth/" + token.Issuer + "/login"
	}
	now := time.Now().UTC()
	data := withToken("id", token.Token, object{
		"accessor":         token.Accessor,
		"display_name":     token.Name,
		"entity_id":        "",
		"path":             path,
		"type":             "service",
		"policies":         policiesOf(token),
		"meta":             tokenMetadata(token),
		"orphan":           true,
		"num_uses":         0,
		"renewable":        token.TTL > 0,
		"ttl":              token.TTL,
		"expire_time":      token.Expires,
		"explicit_max_ttl": 0,
		"issue_time":       now,
		"creation_time":    now.Unix(),
		"creation_ttl":     token.TTL,
	})
	defer clear(data)
	return c.sendEnvelope(http.StatusOK, data, null)
}

// sendToken answers with a token, and wipes it. Each is called renewable, because some clients never replace a token
// that is not.
func (c *call) sendToken(token dsv.Login, orphan bool) error {
	defer token.Token.Wipe()
	auth := withToken("client_token", token.Token, object{
		"accessor":        token.Accessor,
		"policies":        policiesOf(token),
		"token_policies":  policiesOf(token),
		"metadata":        tokenMetadata(token),
		"lease_duration":  token.TTL,
		"renewable":       true,
		"entity_id":       "",
		"token_type":      "service",
		"orphan":          orphan,
		"mfa_requirement": nil,
		"num_uses":        0,
	})
	defer clear(auth)
	return c.sendEnvelope(http.StatusOK, null, auth)
}

// renewSelf is POST auth/token/renew-self.
func (c *call) renewSelf() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	return c.renew(body, c.self())
}

// renew answers with the time that is left, as Vault does at a token's maximum. Clients then log in again in time.
// It wipes the token.
func (c *call) renew(body *params, token dsv.Login) error {
	increment := body.duration("increment")
	defer token.Token.Wipe()
	switch {
	case body.err != nil:
		return body.err
	case token.TTL == 0:
		return invalid("lease is not renewable")
	}
	c.warnIfCapped(increment, token)
	return c.sendToken(token, true)
}

func (c *call) warnIfCapped(asked time.Duration, token dsv.Login) {
	if left := time.Duration(token.TTL) * time.Second; asked > left+time.Second { // TTL is rounded.
		c.warn(fmt.Sprintf("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", asked, left))
	}
}

// createChild is POST auth/token/create.
func (c *call) createChild() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	life := cmp.Or(body.duration("ttl"), body.duration("lease"))
	if most := body.duration("explicit_max_ttl"); most != 0 && (life == 0 || most < life) {
		life = most
	}
	if life < 0 {
		return invalid("ttl must be positive")
	}
	roles, err := childRoles(body.list("policies"), c.Session.Describe())
	if err := cmp.Or(err, checkChild(body)); err != nil {
		return err
	}
	child, err := c.Coord.CreateChild(c.Context(), c.Session, dsv.ChildRequest{Life: life, Roles: roles})
	if err != nil {
		return err
	}
	c.warnIfCapped(life, child)
	return c.sendToken(child, false)
}

// childRoles returns the roles that a child with some policies keeps, or nil for all. Nobody who asks for fewer rights
// may get all of the parent's.
func childRoles(asked []string, parent dsv.Login) ([]string, error) {
	var kept []string
	for _, policy := range asked {
		switch {
		case slices.Contains(parent.Roles, policy):
			kept = append(kept, policy)
		case policy != defaultPolicy:
			return nil, invalid("child policies must be subset of parent: %.80q is no role of the parent token", policy)
		}
	}
	isKept := func(role string) bool { return slices.Contains(kept, role) }
	switch {
	case len(asked) > 0 && len(kept) == 0:
		return nil, invalid("the policy default grants nothing in DSV: name roles of the parent token, or leave policies out")
	case lists.Count(parent.Roles, isKept) == len(parent.Roles): // A cluster below level 6 can make this child too.
		return nil, nil
	}
	return kept, nil
}

// checkChild refuses a request for a token that a child is not.
func checkChild(body *params) error {
	switch {
	case body.integer("num_uses") != 0:
		return invalid("DSV does not count the uses of a token: leave num_uses out, and give a short ttl")
	case body.boolean("no_parent"), body.duration("period") != 0:
		return invalid("a child token of DSV ends with its parent: leave no_parent and period out")
	case body.text("id") != "", body.text("entity_alias") != "":
		return invalid("DSV chooses a token's id, and has no entities: leave id and entity_alias out")
	}
	return body.err
}

// revokeSelf is POST auth/token/revoke-self.
func (c *call) revokeSelf() error {
	if err := c.Coord.RevokeSelf(c.Context(), c.Session); err != nil {
		return err
	}
	return c.done()
}
