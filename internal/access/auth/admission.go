package auth

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv/internal/base/lists"
)

// MaxBindings is the most bindings that one pass can combine.
const MaxBindings = 8

// Admission is the part of a pass that comes from one binding.
type Admission struct {
	BindingID string
	Revision  uint64
	Values    []string // of the binding's variables, in their order
}

// Admissions returns one for each binding of the pass, in the order of their ids.
func (p *Pass) Admissions() []Admission {
	return append([]Admission{{BindingID: p.BindingID, Revision: p.BindingRevision, Values: p.Values}}, p.Others...)
}

// extension encodes the variable values, the further bindings, the groups and the replica of a pass, or returns nil
// without any. Its first byte is where older nodes expect the length of the name, so they refuse the pass.
func (p *Pass) extension() []byte {
	others := p.encodedOthers()
	if len(p.Values)+len(others) == 0 {
		return nil
	}
	var b cryptobyte.Builder
	b.AddUint8(0)
	addValues(&b, p.Values)
	b.AddUint8(uint8(len(others)))
	for _, other := range others {
		addID(&b, other.BindingID)
		b.AddUint64(other.Revision)
		addValues(&b, other.Values)
	}
	return b.BytesOrPanic()
}

// readExtension accepts exactly what extension writes.
func (p *Pass) readExtension(s *cryptobyte.String) bool {
	if s.Empty() || (*s)[0] != 0 {
		return true
	}
	var count uint8
	if !s.Skip(1) || !readValues(s, &p.Values) || !s.ReadUint8(&count) || count >= MaxBindings {
		return false
	}
	last := p.BindingID
	for range count {
		var other Admission
		ok := readID(s, &other.BindingID) && s.ReadUint64(&other.Revision) && readValues(s, &other.Values)
		if !ok || other.BindingID <= last {
			return false
		}
		last = other.BindingID
		switch {
		case other.isReplica():
			p.Replica = other.Values[0]
		case other.isGroups():
			p.Groups = other.Values
		default:
			p.Others = append(p.Others, other)
		}
	}
	return len(p.Values) > 0 || count > 0
}

func addValues(b *cryptobyte.Builder, values []string) {
	b.AddUint8(uint8(len(values)))
	for _, value := range values {
		b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(value)) })
	}
}

func readValues(s *cryptobyte.String, values *[]string) bool {
	var count uint8
	if !s.ReadUint8(&count) || count > maxVariables {
		return false
	}
	for range count {
		var value cryptobyte.String
		if !s.ReadUint8LengthPrefixed(&value) || !IsVariableValue(string(value)) {
			return false
		}
		*values = append(*values, string(value))
	}
	return true
}

// Terms are the issuer and the bindings that a pass depends on.
type Terms struct {
	Issuer   *Issuer
	Bindings []*Binding // one for each admission
}

// TermsOf returns the settings of a pass. It returns false if its issuer or one of its bindings is deleted or has
// changed other than by widening, or if none of its roles is left.
func (s *TokenSet) TermsOf(p *Pass) (Terms, bool) {
	policy := s.Policy()
	var t Terms
	hasRole := false
	for _, a := range p.Admissions() {
		b := policy.Binding(a.BindingID)
		if b == nil || b.IsTemporary() || !b.acceptsRevision(a.Revision) || len(b.Variables) != len(a.Values) {
			return Terms{}, false
		}
		t.Bindings = append(t.Bindings, b)
		hasRole = hasRole || policy.HasAnyRole(b.Roles)
	}
	first := t.Bindings[0]
	t.Issuer = policy.Issuer(first.IssuerID)
	givesRole := slices.ContainsFunc(first.Roles, func(r RoleRef) bool { return r.ID == p.RoleID })
	return t, hasRole && givesRole && t.Issuer != nil && t.Issuer.Revision == p.IssuerRevision
}

// CheckCombinable returns an error if one pass cannot combine the bindings.
func (t Terms) CheckCombinable() error {
	first := t.Bindings[0]
	switch {
	case len(t.Bindings) == 1:
		return nil
	case slices.ContainsFunc(t.Bindings, func(b *Binding) bool { return b.IssuerID != first.IssuerID }):
		return errors.New("they belong to different issuers")
	case slices.ContainsFunc(t.Bindings, func(b *Binding) bool { return b.nameClaim() != first.nameClaim() }):
		return errors.New("they name the caller by different claims, until an administrator gives them the same --name-claim")
	case slices.ContainsFunc(t.Bindings, (*Binding).RequiresExplicitLogin):
		return errors.New("one of them belongs to a prefix")
	case len(t.Bindings) > MaxBindings:
		return fmt.Errorf("%d is the most", MaxBindings)
	}
	return nil
}

// Lifetime returns how long a pass lasts, which is the shortest of the times of its bindings.
func (t Terms) Lifetime() Lifetime {
	shortest := t.Bindings[0].Lifetime
	for _, b := range t.Bindings[1:] {
		shortest = Lifetime{
			TTL:      min(shortest.TTL, b.TTL),
			Max:      min(shortest.longest(), b.longest()),
			Periodic: shortest.Periodic && b.Periodic,
		}
	}
	return shortest
}

// Caller returns the caller of a chain whose pass has these terms. A binding's variable values apply only to its own roles.
func (t Terms) Caller(settings *TokenSet, chain *Chain) *Caller {
	c := &Caller{
		ID:            chain.CallerID(),
		Account:       "binding:" + chain.Pass.BindingID,
		Name:          chain.Pass.Name,
		Replica:       chain.Pass.Replica,
		Revision:      settings.revision,
		Issuer:        t.Issuer.Name,
		Bindings:      t.BindingNames(),
		ExpiresMicros: chain.ExpiresMicros(),
		EndToEnd:      t.Issuer.EndToEnd,
	}
	for i, a := range chain.Pass.Admissions() {
		c.addRoles(settings.Policy(), t.Bindings[i].Roles, t.Bindings[i].valuesByName(a.Values))
	}
	for _, b := range settings.Policy().temporaries().byIssuer[t.Issuer.ID] {
		if t.receives(b, chain.Pass) {
			c.addTemporaryRole(settings.Policy(), b)
		}
	}
	return c
}

// BindingNames returns the names of the bindings.
func (t Terms) BindingNames() []string {
	return lists.Map(t.Bindings, func(b *Binding) string { return b.Name })
}
