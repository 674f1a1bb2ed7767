package review

import (
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// ref names a token, a binding, a role, an issuer or an operator key.
type ref struct{ kind, id string }

// settings are the settings at one point of the history.
type settings struct {
	tokens    map[string]*metapb.Token
	items     map[ref]any      // as itemOf returns them
	temporary map[string][]ref // the bindings that have given a role to a token, by its id
	protected dsv.Protected
	operators []string // the ids of the keys

	// dependents has for each item the holders whose rights have ever depended on it.
	dependents map[ref]map[ref]bool
}

func newSettings() *settings {
	return &settings{
		tokens:     map[string]*metapb.Token{},
		items:      map[ref]any{},
		temporary:  map[string][]ref{},
		dependents: map[ref]map[ref]bool{},
	}
}

// apply makes a change, and returns the holders whose rights may differ now.
func (s *settings) apply(c *metapb.AccessChange) []ref {
	changed := ref{c.GetType(), c.GetItem()}
	switch changed.kind {
	case control.ConfigType:
		return s.configure(decode[metapb.ConfigDocument](c.GetAfter()))
	case auth.LogoutType:
		return nil
	case auth.TokenType:
		token := decode[metapb.Token](c.GetAfter())
		s.tokens[changed.id] = token
		for _, role := range auth.TokenRoles(token) {
			s.depend(changed, ref{auth.RoleType, role.ID})
		}
		s.depend(changed, changed)
	default:
		s.items[changed] = itemOf(c.GetAfter())
		if b, isBinding := s.items[changed].(dsv.Binding); isBinding {
			s.addBinding(changed, b)
		}
	}
	return slices.Collect(maps.Keys(s.dependents[changed]))
}

func (s *settings) addBinding(binding ref, b dsv.Binding) {
	holder := binding
	if b.Token != "" {
		holder = ref{auth.TokenType, b.Token}
		s.temporary[b.Token] = append(s.temporary[b.Token], binding)
	}
	s.depend(holder, binding)
	s.depend(holder, ref{auth.IssuerType, b.IssuerID})
	for _, id := range b.RoleIDs {
		s.depend(holder, ref{auth.RoleType, id})
	}
}

func (s *settings) depend(holder, on ref) {
	if s.dependents[on] == nil {
		s.dependents[on] = map[ref]bool{}
	}
	s.dependents[on][holder] = true
}

func (s *settings) configure(doc *metapb.ConfigDocument) (holders []ref) {
	operators := lists.Map(doc.GetOperators(), keyID)
	for _, id := range slices.Concat(s.operators, operators) {
		holders = append(holders, ref{dsv.RightsOfOperator, id})
	}
	if !slices.Equal(s.protected, doc.GetProtected()) {
		for item, dependents := range s.dependents {
			if dependents[item] {
				holders = append(holders, item)
			}
		}
	}
	s.operators = operators
	s.protected = doc.GetProtected()
	return holders
}

// listingOf returns as much of the settings as the rights of one token or binding depend on.
func (s *settings) listingOf(holder ref) auth.Listing {
	l := auth.Listing{Protected: s.protected}
	if b, exists := s.items[holder].(dsv.Binding); exists {
		s.listBinding(&l, b)
	}
	if token := s.tokens[holder.id]; holder.kind == auth.TokenType && token.GetId() != "" {
		listed := auth.Describe(token)
		for _, role := range auth.TokenRoles(token) {
			if !s.listRole(&l, role.ID) {
				listed.DeletedRoles = append(listed.DeletedRoles, role.Name)
			}
		}
		l.Tokens = append(l.Tokens, listed)
		for _, binding := range s.temporary[holder.id] {
			if b, exists := s.items[binding].(dsv.Binding); exists {
				s.listBinding(&l, b)
			}
		}
	}
	return l
}

func (s *settings) listBinding(l *auth.Listing, b dsv.Binding) {
	l.Policy.Bindings = append(l.Policy.Bindings, b)
	if issuer, exists := s.items[ref{auth.IssuerType, b.IssuerID}].(dsv.Issuer); exists {
		l.Policy.Issuers = append(l.Policy.Issuers, issuer)
	}
	for _, id := range b.RoleIDs {
		s.listRole(l, id)
	}
}

// listRole adds a role to a listing, and reports whether it exists.
func (s *settings) listRole(l *auth.Listing, id string) bool {
	role, exists := s.items[ref{auth.RoleType, id}].(dsv.Role)
	if exists && !slices.ContainsFunc(l.Policy.Roles, func(other dsv.Role) bool { return other.ID == id }) {
		l.Policy.Roles = append(l.Policy.Roles, role)
	}
	return exists
}
