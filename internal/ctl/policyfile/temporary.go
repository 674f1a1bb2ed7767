package policyfile

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Recipient is who gets the role of a temporary binding: a token, or else a person or a group at an issuer.
type Recipient struct {
	Token               string // an id
	Issuer, Claim, Name string
	IsGroup             bool
}

// IsOnlyBindingFor reports whether an item is a lasting binding that admits nobody but the recipient.
func (r Recipient) IsOnlyBindingFor(item Item) bool {
	b, _ := item.Value.(dsv.Binding)
	return !item.IsTemporary() && r.isNamedBy(b)
}

func (r Recipient) isNamedBy(b dsv.Binding) bool {
	if r.Token != "" {
		return b.Token == r.Token
	}
	return b.Issuer == r.Issuer && slices.Equal(b.Claims[r.Claim], []string{r.Name})
}

// TemporarySpec describes a temporary binding. No file can hold one.
type TemporarySpec struct {
	Recipient
	Role   string
	TTL    time.Duration
	Reason string
}

// Item returns the binding that begins now, under a new name. It belongs to the prefix of its role.
func (s TemporarySpec) Item(now time.Time) (Item, error) {
	if s.TTL%time.Second != 0 {
		return Item{}, errors.New("the ttl must be whole seconds")
	}
	if err := auth.CheckName("role", s.Role); err != nil {
		return Item{}, err
	}
	b := dsv.Binding{
		PolicyItem: dsv.PolicyItem{Name: "temporary-" + strings.ToLower(rand.Text()[:6])},
		Issuer:     auth.TokenIssuer,
		Token:      s.Token,
		Roles:      []string{s.Role},
		TTLSeconds: int64(s.TTL / time.Second),
		Expires:    dsv.TimeOf(now.Add(s.TTL).UnixMicro()),
		Reason:     s.Reason,
	}
	if owner := auth.OwnerOf(s.Role); owner != (auth.Prefix{}) {
		b.Name = owner.String() + ":" + b.Name
	}
	if s.Token == "" {
		b.Issuer = s.Issuer
		b.Claims = map[string][]string{s.Claim: {s.Name}}
		if !s.IsGroup {
			b.NameClaim = s.Claim
		}
	}
	return bindingItem(b).validated()
}

// Replaces reports whether an item is a temporary binding that gives the same role to the same recipient.
func (s TemporarySpec) Replaces(item Item) bool {
	b, _ := item.Value.(dsv.Binding)
	return item.IsTemporary() && s.isNamedBy(b) && slices.Equal(b.Roles, []string{s.Role})
}

// IsTemporary reports whether the item is a binding that ends by itself.
func (i Item) IsTemporary() bool {
	b, _ := i.Value.(dsv.Binding)
	return !b.Expires.IsZero()
}
