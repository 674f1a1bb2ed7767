package login

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
)

// checkMode refuses a JWT unless its issuer and the login are both end-to-end or both ordinary. An end-to-end issuer
// also refuses a JWT with a second audience, because a gateway may have seen that JWT.
func checkMode(issuer *auth.Issuer, t *jwt.Token, endToEnd bool) error {
	switch {
	case issuer.EndToEnd && !endToEnd:
		return refusal(dsv.ReasonIssuer, "the issuer %s is end-to-end, so its logins work only in that mode: "+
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

// RefuseEndToEndJWT returns an error if a text that was sent to this gateway is a JWT for an end-to-end issuer,
// whichever issuer its login names. A genuine one becomes a finding.
func (s *Service) RefuseEndToEndJWT(ctx context.Context, text dsv.Secret) (refused error) {
	t, signature, malformed := jwt.Parse(text.Reveal())
	if malformed != nil {
		return nil
	}
	defer signature.Wipe()
	for _, issuer := range s.partitions.Tokens().Policy().Issuers() {
		if !auth.HasEndToEndAudience(issuer, t.Claims) || checkOrigin(issuer, t) != nil {
			continue
		}
		refused = refusal(dsv.ReasonAudience, "this JWT is for an end-to-end issuer, and must never be sent. A node has seen it now: "+
			"have an administrator look at dsvctl status, and log in with dsvctl or the Go client and the cluster's fingerprint")
		if _, err := s.verifier(ctx, t, signature)(issuer); err == nil {
			s.reportExposedCallers(ctx, issuer, t)
		}
	}
	return refused
}

// reportExposedCallers reports each name under which a genuine JWT could log in, for as long as such a login could
// last. It ignores a JWT that no binding admits, because anybody can get one from a public issuer.
func (s *Service) reportExposedCallers(ctx context.Context, issuer *auth.Issuer, t *jwt.Token) {
	expires, limited := t.Expires()
	if !limited || time.Since(expires) >= jwt.Leeway {
		return
	}
	policy := s.partitions.Tokens().Policy()
	longest := map[string]time.Duration{}
	for _, binding := range bindingsOf(policy, issuer, "") {
		if name, err := binding.Match(t.Claims); err == nil {
			longest[name] = max(longest[name], binding.TTL)
		}
	}
	lastUse := expires.Add(jwt.Leeway)
	for name, ttl := range longest {
		if checkLogout(policy, issuer, name, t, lastUse) == nil {
			s.ReportExposedJWT(ctx, issuer.Name, name, lastUse.Add(ttl+jwt.Leeway), firstFinalLogout(t, lastUse)) // A pass has the leeway too.
		}
	}
}
