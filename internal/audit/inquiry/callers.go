package inquiry

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Access says whether a caller can still make requests.
type Access string

// The states of access. That of a login is never known, since its person or program may log in again.
const (
	Active  Access = "active"
	Expired Access = "expired"
	Revoked Access = "revoked"
	Unknown Access = "unknown"
)

// Caller is one token or login.
type Caller struct {
	ID      string   `json:"id"` // "" for tokens of which only the name is known
	Name    string   `json:"name"`
	Access  Access   `json:"access"`
	Created dsv.Time `json:"created"`
	Admin   bool     `json:"admin"` // It is known to sign changes of access.
	// Made has what it has created or last changed, and still exists. It is nil if the asker may not see that.
	Made []Made `json:"made"`
}

// Made is a token, a role, an issuer or a binding.
type Made struct {
	Kind string `json:"kind"`
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Identify returns each caller that has an id or a name, also one that has done nothing. uses may show further ones.
// A token's id counts as a caller unless the asker can see that there is no such token.
func Identify(ctx context.Context, c Cluster, idOrName string, uses []dsv.AuditUse) ([]Caller, error) {
	page, err := c.AuditEvents(ctx, dsv.AuditFilter{Caller: idOrName}, "", dsv.MaxList)
	if err != nil {
		return nil, err
	}
	known := readSettings(ctx, c)
	var callers []Caller
	add := func(id, name string) {
		isListed := slices.ContainsFunc(callers, func(c Caller) bool { return c.ID == id })
		if (id == idOrName || name == idOrName) && !isListed {
			callers = append(callers, known.describe(id, name))
		}
	}
	for _, t := range known.tokens {
		add("token:"+t.ID, t.Name)
	}
	for _, e := range page.Events {
		add(e.Caller, e.CallerName)
	}
	for _, use := range uses {
		add(use.Caller, use.CallerName)
	}
	id, hasPrefix := strings.CutPrefix(idOrName, "token:")
	switch {
	case len(callers) > 0:
	case hasPrefix && auth.IsID(id) && (page.IsToken || !known.visible):
		add(idOrName, "")
	case page.IsToken:
		add("", idOrName)
	}
	return callers, ctx.Err()
}

// settings are the tokens and the policy as they are now.
type settings struct {
	visible bool // The asker has got all of them.
	tokens  []dsv.Token
	policy  dsv.Policy
}

func readSettings(ctx context.Context, c Cluster) settings {
	tokens, err := c.FindTokens(ctx)
	if err != nil {
		return settings{}
	}
	policy, err := c.Policy(ctx)
	return settings{visible: err == nil, tokens: tokens, policy: policy}
}

func (s settings) describe(id, name string) Caller {
	caller := Caller{ID: id, Name: name, Access: Unknown}
	if id != "" && !strings.HasPrefix(id, "token:") {
		caller.Made = []Made{} // Only a token can sign a change.
		return caller
	}
	if !s.visible {
		return caller
	}
	caller.Access = Revoked
	if id != "" {
		caller.Made = s.madeBy(id)
	}
	i := slices.IndexFunc(s.tokens, func(t dsv.Token) bool { return "token:"+t.ID == id })
	if i < 0 {
		return caller
	}
	t := s.tokens[i]
	caller.Created = t.Created
	caller.Admin = slices.Contains(t.Verbs, auth.Admin.String())
	caller.Access = Active
	if !t.Expires.IsZero() && t.Expires.Before(time.Now()) {
		caller.Access = Expired
	}
	return caller
}

func (s settings) madeBy(id string) []Made {
	made := []Made{}
	add := func(kind string, item dsv.PolicyItem) {
		if item.UpdatedBy == id {
			made = append(made, Made{kind, item.ID, item.Name})
		}
	}
	for _, t := range s.tokens {
		add("token", dsv.PolicyItem{ID: t.ID, Name: t.Name, UpdatedBy: t.CreatedBy})
	}
	for _, role := range s.policy.Roles {
		add("role", role.PolicyItem)
	}
	for _, issuer := range s.policy.Issuers {
		add("issuer", issuer.PolicyItem)
	}
	for _, binding := range s.policy.Bindings {
		item := binding.PolicyItem
		item.Name = binding.Issuer + "/" + binding.Name
		add("binding", item)
	}
	return made
}
