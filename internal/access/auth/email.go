package auth

import (
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
)

// At many providers, people can enter any address in their profile, which then counts as unverified. With a colleague's,
// they would appear under that name in the audit log, and have the roles that were granted to it. All nodes that endorse
// a login must decide alike, so changing the rule in this file needs a new format level.

// EmailVerifiedClaim is the claim that says whether the provider has checked the address in the claim email.
const EmailVerifiedClaim = "email_verified"

// TrustsAnyEmail reports whether a binding names, admits or gives rights to a caller by an address, and does not require
// that address to be verified.
func TrustsAnyEmail(b dsv.Binding) bool {
	used := slices.Concat([]string{b.NameClaim}, slices.Collect(maps.Keys(b.Claims)), slices.Collect(maps.Values(b.Variables)))
	return slices.ContainsFunc(used, isEmail) && !requiresVerifiedEmail(Condition{Claim: EmailVerifiedClaim, Values: b.Claims[EmailVerifiedClaim]})
}

// RefusesEmail reports whether the binding would go by an address that a JWT does not mark as verified.
func (b *Binding) RefusesEmail(claims map[string]any, level format.Level) bool {
	isVerified := slices.Equal(ClaimValues(claims, EmailVerifiedClaim), []string{"true"})
	return !isVerified && level.Has(format.VerifiedEmail) && TrustsAnyEmail(b.Describe(new(Policy)))
}
