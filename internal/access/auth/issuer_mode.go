package auth

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// A gateway that has seen a JWT can log in with it. The rules in this file keep the JWTs of end-to-end issuers from
// ever being sent to a gateway. Nodes use them when they apply the log, so changing them needs a new format level.

// ErrOrdinaryAudience refuses an end-to-end issuer with the audience of a cluster.
var ErrOrdinaryAudience = dsv.Invalid("audience", "is that of ordinary logins, whose JWTs the nodes see: use another, such as "+dsv.EndToEndAudience)

// checkEndToEndAudience requires an audience that clients recognize as end-to-end. Issuers of the kind jwt are exempt,
// since their providers may assign the audience.
func checkEndToEndAudience(kind, audience string) error {
	if audience == dsv.SharedAudience {
		return ErrOrdinaryAudience
	}
	if kind != dsv.IssuerJWT && !dsv.IsEndToEndAudience(audience) {
		return dsv.Invalid("audience", fmt.Sprintf("must be %s or end in .%[1]s, so that clients never send its JWTs to a node", dsv.EndToEndAudience))
	}
	return checkText("audience", audience)
}

// CheckSameMode refuses an update that changes the mode or the audience of an issuer.
func CheckSameMode(next, last *Issuer) error {
	switch {
	case next.EndToEnd && !last.EndToEnd:
		return dsv.Invalid("", fmt.Sprintf("the issuer %s is an ordinary one, and stays so: create an end-to-end issuer beside it", last.Name))
	case next.EndToEnd != last.EndToEnd, next.Audience != last.Audience:
		return dsv.Invalid("", fmt.Sprintf("the issuer %s is end-to-end with the audience %q, and stays so: give that audience and "+
			"--end-to-end, or end_to_end: true in a file, with dsvctl 0.5 or later", last.Name, last.Audience))
	}
	return nil
}

// CheckBindingMode refuses a binding that does not fit the mode of its own issuer, or that would have gateways see the
// JWTs of another.
func CheckBindingMode(b dsv.Binding, own *Issuer, all []*Issuer) error {
	path := BindingPath(b.Issuer, b.Name)
	switch {
	case !b.Expires.IsZero(): // A temporary binding admits no JWT.
		return nil
	case !own.EndToEnd:
	case !slices.Equal(b.Audiences, []string{own.Audience}):
		return dsv.Invalid("", fmt.Sprintf("the binding %s needs the audience of its end-to-end issuer, and no other: give --audience %q",
			path, own.Audience))
	case b.MaxTTLSeconds != 0 || b.PeriodSeconds != 0:
		return dsv.Invalid("", fmt.Sprintf("the binding %s cannot have a max ttl or a period: an end-to-end login is never renewed, "+
			"since its client logs in again", path))
	default:
		return nil
	}
	for _, other := range all {
		if other.EndToEnd && other.Issuer == own.Issuer && slices.Contains(b.Audiences, other.Audience) {
			return dsv.Invalid("", fmt.Sprintf("the ordinary binding %s and the end-to-end issuer %s cannot share the audience %q, "+
				"since nodes would see its JWTs: give the end-to-end issuer one that nothing else has used", path, other.Name, other.Audience))
		}
	}
	return nil
}

// HasEndToEndAudience reports whether an issuer is end-to-end, and its audience is the only one in the claims of a JWT.
func HasEndToEndAudience(i *Issuer, claims map[string]any) bool {
	return i.EndToEnd && slices.Equal(ClaimValues(claims, "aud"), []string{i.Audience})
}
