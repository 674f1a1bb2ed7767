package auth

import (
	"cmp"
	"slices"
)

// Policy is the roles, issuers and bindings of a [TokenSet]. A look-up returns nil for what does not exist, and
// nobody may change what it returns. Look-ups by name scan, as only logins need them.
type Policy TokenSet

// Policy returns the set's roles, issuers and bindings.
func (s *TokenSet) Policy() *Policy { return (*Policy)(s) }

// Role returns the role with an id.
func (p *Policy) Role(id string) *Role { return byID[Role](p, RoleType, id) }

// Issuer returns the issuer with an id.
func (p *Policy) Issuer(id string) *Issuer { return byID[Issuer](p, IssuerType, id) }

// Binding returns the binding with an id. Its role or its issuer may be deleted.
func (p *Policy) Binding(id string) *Binding { return byID[Binding](p, BindingType, id) }

// IssuerNamed returns the issuer with a name.
func (p *Policy) IssuerNamed(name string) *Issuer {
	for _, i := range All[*Issuer]((*TokenSet)(p), IssuerType) {
		if i.Name == name {
			return i
		}
	}
	return nil
}

// BindingNamed returns a binding for logins at the issuer that has the name issuer now. Its role may be deleted.
func (p *Policy) BindingNamed(issuer, name string) *Binding {
	for _, b := range All[*Binding]((*TokenSet)(p), BindingType) {
		if b.Name == name && b.Issuer == issuer && !b.IsTemporary() && p.Issuer(b.IssuerID) != nil {
			return b
		}
	}
	return nil
}

// Roles returns all roles, sorted by name.
func (p *Policy) Roles() []*Role {
	return sorted(p, RoleType, func(a, b *Role) int { return cmp.Compare(a.Name, b.Name) })
}

// Issuers returns all issuers, sorted by name.
func (p *Policy) Issuers() []*Issuer {
	return sorted(p, IssuerType, func(a, b *Issuer) int { return cmp.Compare(a.Name, b.Name) })
}

// Bindings returns all bindings, sorted by the names of issuer and binding.
func (p *Policy) Bindings() []*Binding {
	return sorted(p, BindingType, func(a, b *Binding) int {
		return cmp.Or(cmp.Compare(a.Issuer, b.Issuer), cmp.Compare(a.Name, b.Name))
	})
}

func byID[T any](p *Policy, settingType, id string) *T {
	item, _ := Lookup[*T]((*TokenSet)(p), settingType, id)
	return item
}

func sorted[T any](p *Policy, settingType string, compare func(a, b *T) int) []*T {
	var items []*T
	for _, item := range All[*T]((*TokenSet)(p), settingType) {
		items = append(items, item)
	}
	slices.SortFunc(items, compare)
	return items
}
