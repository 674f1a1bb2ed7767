package auth

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// This file has the form of a temporary binding. Nodes use these rules when they apply the log, so changing them needs a
// new format level.

// Limits of a temporary binding.
const (
	MaxTemporary = 90 * 24 * time.Hour
	MaxReason    = 256 // characters
)

// TokenIssuer takes the place of the issuer in the path of a temporary binding for a token.
const TokenIssuer = "token"

// IsTemporary reports whether a stored binding is temporary. With audiences it is not, since nodes below
// format.Temporary read it that way.
func IsTemporary(m *metapb.Binding) bool { return m.GetExpiresUs() != 0 && len(m.GetAudiences()) == 0 }

// IsTemporary reports whether the binding ends by itself. Such a binding admits no login. It adds its role to one token,
// or to the logins that other bindings have admitted.
func (b *Binding) IsTemporary() bool { return b.ExpiresMicros != 0 }

// temporarySetting is BindingSetting for a binding with an end.
func temporarySetting(b dsv.Binding, body *metapb.Binding) (*Setting, error) {
	if len(b.Audiences) > 0 {
		return nil, dsv.Invalid("audiences", "must be empty in a binding that ends")
	}
	body.ExpiresUs = b.Expires.UnixMicro()
	body.Reason = b.Reason
	body.TokenId = b.Token
	return itemSetting(b.PolicyItem, &metapb.PolicyItem{Name: b.Name, Body: &metapb.PolicyItem_Binding{Binding: body}})
}

func parseTemporary(m *metapb.PolicyItem) (*Binding, error) {
	body := m.GetBinding()
	b := &Binding{
		Item:          itemOf(m),
		Issuer:        body.GetIssuer(),
		IssuerID:      body.GetIssuerId(),
		Roles:         RolesOf(body),
		NameClaim:     body.GetNameClaim(),
		ExpiresMicros: body.GetExpiresUs(),
		Length:        time.Duration(body.GetTtlS()) * time.Second,
		Reason:        body.GetReason(),
		Token:         body.GetTokenId(),
	}
	for _, c := range body.GetConditions() {
		b.Conditions = append(b.Conditions, Condition{Claim: c.GetClaim(), Values: c.GetValues()})
	}
	shapesLogins := len(body.GetVariables()) > 0 || body.GetMaxTtlS() != 0 || body.GetPeriodic() || body.GetMaxAgeS() != 0
	switch {
	case body.GetTtlS() < 1 || body.GetTtlS() > seconds(MaxTemporary):
		return nil, dsv.Invalid("ttl", "must be between 1s and 90d")
	case b.ExpiresMicros < 0:
		return nil, dsv.Invalid("expires", "is negative")
	case len(b.Roles) != 1 || shapesLogins:
		return nil, dsv.Invalid("binding", "has an end, so it must have one role, and no variables or lifetimes of logins")
	}
	err := cmp.Or(
		CheckName("name", b.Name),
		checkIssuerName("issuer", b.Issuer),
		checkRoles(b.Roles),
		checkReason(b.Reason),
		checkConditions(b.Conditions),
		b.checkRecipient(),
	)
	if err != nil {
		return nil, err
	}
	return b, nil
}

func checkReason(reason string) error {
	if strings.TrimSpace(reason) == "" {
		return dsv.Invalid("reason", "is missing: say why the access is needed")
	}
	if utf8.RuneCountInString(reason) > MaxReason || strings.ContainsFunc(reason, isControl) {
		return dsv.Invalid("reason", fmt.Sprintf("must be one line of at most %d characters, without control characters", MaxReason))
	}
	return nil
}

// checkRecipient refuses a temporary binding unless it names exactly one token, person or group.
func (b *Binding) checkRecipient() error {
	if b.Token != "" {
		if !IsID(b.Token) || b.Issuer != TokenIssuer || len(b.Conditions) > 0 || b.NameClaim != "" {
			return dsv.Invalid("token", "must be an id, in a binding without an issuer or claims")
		}
		return nil
	}
	if len(b.Conditions) != 1 || len(b.Conditions[0].Values) != 1 {
		return dsv.Invalid("claims", "must name one person or one group")
	}
	c := b.Conditions[0]
	switch {
	case strings.Contains(c.Values[0], "*"):
		return dsv.Invalid("claim "+c.Claim, "must name one person or one group, without a *")
	case b.NameClaim != "" && b.NameClaim != c.Claim:
		return dsv.Invalid("name_claim", "must be the claim that names the person")
	case b.NameClaim == "" && !IsGroupClaim(c.Claim):
		return dsv.Invalid("claims", "must name a group by a claim that ends in groups or roles")
	}
	return nil
}
