package auth

import (
	"cmp"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// temporaryIndex has the temporary bindings of a TokenSet, each list with the latest end first. It is built on first use.
type temporaryIndex struct {
	once     sync.Once
	all      []*Binding
	byToken  map[string][]*Binding
	byIssuer map[string][]*Binding // by the issuer's id
}

func (p *Policy) temporaries() *temporaryIndex {
	index := &p.temporary
	index.once.Do(func() {
		for _, b := range All[*Binding]((*TokenSet)(p), BindingType) {
			if b.IsTemporary() {
				index.all = append(index.all, b)
			}
		}
		slices.SortFunc(index.all, func(a, b *Binding) int {
			return cmp.Or(cmp.Compare(b.ExpiresMicros, a.ExpiresMicros), cmp.Compare(a.ID, b.ID))
		})
		index.byToken = map[string][]*Binding{}
		index.byIssuer = map[string][]*Binding{}
		for _, b := range index.all {
			if b.Token != "" {
				index.byToken[b.Token] = append(index.byToken[b.Token], b)
			} else {
				index.byIssuer[b.IssuerID] = append(index.byIssuer[b.IssuerID], b)
			}
		}
	})
	return index
}

// addTemporaryRole gives the caller the role of a temporary binding, unless it has that role already.
func (c *Caller) addTemporaryRole(policy *Policy, b *Binding) {
	role := policy.Role(b.Roles[0].ID)
	if role == nil || slices.ContainsFunc(c.Rights, func(s RuleSet) bool { return s.RoleID == role.ID }) {
		return
	}
	set := role.RuleSet()
	set.temporary = b
	c.Rights = append(c.Rights, set)
}

// receives reports whether a pass with these terms gets the role of a temporary binding of its issuer.
func (t Terms) receives(b *Binding, pass *Pass) bool {
	first := t.Bindings[0]
	if !first.mayReceive(b) {
		return false
	}
	if b.NameClaim != "" {
		wanted := b.Conditions[0]
		wanted.Values = []string{b.Person()}
		wanted.ignoresDomainCase = isEmail(wanted.Claim)
		return b.IsForOneLoginOf(first) && wanted.Accepts(pass.Name)
	}
	return slices.ContainsFunc(t.Bindings, b.IsForAllLoginsOf) || pass.isInGroupOf(b)
}

// mayReceive reports whether the binding's logins can get the role of a temporary binding. A prefix admin chooses the
// audience and the name claim of its bindings, so their logins prove nothing to others.
func (b *Binding) mayReceive(temporary *Binding) bool {
	return !b.RequiresExplicitLogin() || OwnerOf(b.Name).Owns(temporary.Roles[0].Name)
}

// IsForAllLoginsOf reports whether a temporary binding is for a group, and another binding admits only that group.
func (b *Binding) IsForAllLoginsOf(other *Binding) bool {
	wanted := b.Conditions[0]
	provesGroup := func(c Condition) bool { return c.Claim == wanted.Claim && slices.Equal(c.Values, wanted.Values) }
	return b.NameClaim == "" && other.mayReceive(b) && slices.ContainsFunc(other.Conditions, provesGroup)
}

// IsForOneLoginOf reports whether a temporary binding is for a person, whom another binding of its issuer can name.
func (b *Binding) IsForOneLoginOf(other *Binding) bool {
	return other.mayReceive(b) && other.nameClaim() == b.NameClaim
}

// Person returns the name of the logins that a temporary binding with a name claim is for.
func (b *Binding) Person() string { return shortName(b.Conditions[0].Values[0]) }

// temporaryRoles describes the roles that the caller has from temporary bindings.
func (c *Caller) temporaryRoles() []dsv.TemporaryRole {
	return lists.FilterMap(c.Rights, func(s RuleSet) (dsv.TemporaryRole, bool) {
		b := s.temporary
		if b == nil {
			return dsv.TemporaryRole{}, false
		}
		return dsv.TemporaryRole{Role: s.Role, Binding: b.Path(), Expires: dsv.TimeOf(b.ExpiresMicros), Reason: b.Reason}, true
	})
}

// HasRightsOf reports whether two results of authenticating one token have the same rights. Within a revision of the
// settings, rights change only in that a temporary role ends.
func (c *Caller) HasRightsOf(earlier *Caller) bool {
	return c.Revision == earlier.Revision && len(c.Rights) == len(earlier.Rights)
}
