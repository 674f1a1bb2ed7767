package login

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
)

// adviceFor returns advice on how to fix a claim that a binding refuses. It reveals none of the values that the binding
// expects.
func adviceFor(binding *auth.Binding, e *auth.ClaimError, t *jwt.Token) string {
	missing := len(e.Got) == 0
	pointer := "/" + strings.ReplaceAll(e.Claim, ".", "/")
	caseMatters := func(c auth.Condition) bool {
		return c.Claim == e.Claim && slices.ContainsFunc(e.Got, c.DomainCaseMatters)
	}
	switch {
	case e.Claim == "aud":
		return "get a JWT for the binding's audience, which an administrator knows (DSV_AUDIENCE, the context's audience, or a person's --client-id)"
	case missing && auth.ClaimValues(t.Claims, pointer) != nil:
		return "the claim is nested in the JWT, so the binding must name it " + pointer
	case missing && t.Text("_claim_names", e.Claim) != "":
		return "the issuer has left out a list that is too long: have it send only the entries that the application needs"
	case e.Claim == auth.EmailVerifiedClaim:
		return "verify the address at the issuer. If the issuer never marks addresses as verified, " +
			"the binding must use --group or --subject in place of --email"
	case missing && (e.Claim == "groups" || e.Claim == "email"):
		return "log in with the scope " + e.Claim + " (--scope), or have the issuer put the claim into its ID tokens"
	case missing:
		return "have the issuer send it, or change the binding"
	case slices.ContainsFunc(binding.Conditions, caseMatters):
		return "a binding that was stored before level 6 treats the domain as case-sensitive: " +
			"run dsvctl log upgrade if that is still due, and then dsvctl binding update"
	}
	return "dsvctl binding show " + binding.Path() + " tells an administrator what it accepts"
}
