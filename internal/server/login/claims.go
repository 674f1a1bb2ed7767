package login

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/jwt"
)

// checkOrigin refuses a JWT that does not claim to come from an issuer.
func checkOrigin(issuer *auth.Issuer, t *jwt.Token) error {
	claim := "iss"
	fits := t.Text(claim) == issuer.Issuer
	if issuer.Kind == dsv.IssuerSPIFFE {
		claim = "sub"
		id, err := spiffeid.FromString(t.Text(claim))
		fits = err == nil && id.TrustDomain().Name() == issuer.Issuer
	}
	if fits {
		return nil
	}
	return dsv.LoginRefused(dsv.Fault{
		Name:   claim,
		Code:   dsv.ReasonIssuer,
		Detail: fmt.Sprintf("the JWT's claim %s is %.200q, which does not belong to the issuer %s", claim, t.Text(claim), issuer.Name),
	})
}

// checkClaims returns the caller's name, or the reasons for which a binding does not admit a JWT now.
func checkClaims(terms auth.Terms, t *jwt.Token, now time.Time) (name string, faults []dsv.Fault) {
	faults = t.CheckTimes(now, terms.Binding.AgeLimit(terms.Issuer))
	name, err := terms.Binding.Match(t.Claims)
	if err != nil {
		first := mismatch(terms.Binding, err)
		faults = append(faults, first)
		for _, e := range unmetConditions(terms.Binding, t) {
			if e.Claim != first.Name {
				faults = append(faults, mismatch(terms.Binding, e))
			}
		}
	}
	if terms.Role == nil {
		faults = append(faults, dsv.Fault{
			Code:   dsv.ReasonUnknownBinding,
			Detail: fmt.Sprintf("binding %s: its role was deleted", terms.Binding.Path()),
		})
	}
	return name, faults
}

// unmetConditions returns all bound claims that a JWT does not satisfy. [auth.Binding.Match] stops at the first.
func unmetConditions(binding *auth.Binding, t *jwt.Token) (unmet []*auth.ClaimError) {
	for _, condition := range binding.Conditions {
		values := auth.ClaimValues(t.Claims, condition.Claim)
		if !slices.ContainsFunc(values, condition.Accepts) {
			unmet = append(unmet, &auth.ClaimError{Claim: condition.Claim, Got: values})
		}
	}
	return unmet
}

// mismatch returns the reason for an error of [auth.Binding.Match].
func mismatch(binding *auth.Binding, err error) dsv.Fault {
	fault := dsv.Fault{Code: dsv.ReasonClaim, Detail: fmt.Sprintf("binding %s: %v", binding.Path(), err)}
	if e, ok := errors.AsType[*auth.ClaimError](err); ok {
		fault.Name = e.Claim
		if e.Claim == "aud" {
			fault.Code = dsv.ReasonAudience
		} else if len(e.Got) == 0 {
			fault.Code = dsv.ReasonClaimMissing
		}
	}
	return fault
}

// metadataOf returns what [dsv.Login.Metadata] has for a JWT.
func metadataOf(issuer *auth.Issuer, t *jwt.Token) map[string]string {
	if issuer.Kind != dsv.IssuerKubernetes {
		return nil
	}
	return map[string]string{
		"service_account_name":      t.Text("kubernetes.io", "serviceaccount", "name"),
		"service_account_namespace": t.Text("kubernetes.io", "namespace"),
		"service_account_uid":       t.Text("kubernetes.io", "serviceaccount", "uid"),
	}
}
