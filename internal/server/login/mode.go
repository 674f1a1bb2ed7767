package login

import (
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/jwt"
)

// checkMode refuses a JWT unless its issuer is of the mode of the login. A gateway may have seen a JWT that has a second
// audience, so an end-to-end issuer refuses that too.
func checkMode(issuer *auth.Issuer, t *jwt.Token, endToEnd bool) error {
	switch {
	case issuer.EndToEnd && !endToEnd:
		return refusal(dsv.ReasonIssuer, "the issuer %s is end-to-end, so no gateway serves its logins: "+
			"use dsvctl or the Go client with the cluster's fingerprint", issuer.Name)
	case !issuer.EndToEnd && endToEnd:
		return refusal(dsv.ReasonIssuer, "the issuer %s is an ordinary one: log in without the fingerprint, "+
			"or through an issuer of dsvctl issuer create --end-to-end", issuer.Name)
	case endToEnd && !auth.HasEndToEndAudience(issuer, t.Claims):
		return dsv.LoginRefused(dsv.Fault{
			Name: "aud",
			Code: dsv.ReasonAudience,
			Detail: fmt.Sprintf("the JWT's claim aud is %.200q, and the end-to-end issuer %s takes only its own audience, alone: "+
				"get a JWT for that (DSV_AUDIENCE, or a person's --client-id)", strings.Join(auth.ClaimValues(t.Claims, "aud"), ", "), issuer.Name),
		})
	}
	return nil
}

// refuseEndToEndJWT returns an error if a text that was sent to this gateway is a JWT for an end-to-end issuer,
// whichever issuer its login names.
func (s *Service) refuseEndToEndJWT(ctx context.Context, text dsv.Secret) (refused error) {
	t, signature, malformed := jwt.Parse(text.Reveal())
	if malformed != nil {
		return nil
	}
	defer signature.Wipe()
	for _, issuer := range s.rep.Tokens().Policy().Issuers() {
		if !auth.HasEndToEndAudience(issuer, t.Claims) || checkOrigin(issuer, t) != nil {
			continue
		}
		refused = refusal(dsv.ReasonAudience, "this JWT is for an end-to-end issuer, and must never be sent. A node has seen it now: "+
			"have an administrator look at dsvctl status, and log in with dsvctl or the Go client and the cluster's fingerprint")
		if _, err := s.verifier(ctx, t, signature)(issuer); err == nil {
			_ = issuer // SEEN
		}
	}
	return refused
}
