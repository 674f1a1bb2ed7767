package login

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/format"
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
		Detail: fmt.Sprintf("the JWT's claim %s is %.200q, which does not belong to the issuer %s: see dsvctl issuer list", claim, t.Text(claim), issuer.Name),
	})
}

// claimsResult is the result of checking a JWT's claims against one binding.
type claimsResult struct {
	name   string      // of the caller
	values []string    // of the binding's variables
	faults []dsv.Fault // the reasons for which the binding does not admit the JWT
}

// checkClaims checks a JWT's times and claims against a binding, as of now and at a format level.
func checkClaims(policy *auth.Policy, issuer *auth.Issuer, binding *auth.Binding, t *jwt.Token, now time.Time, level format.Level) claimsResult {
	v := claimsResult{faults: t.CheckTimes(now, binding.AgeLimit(issuer))}
	var err error
	if v.name, err = binding.Match(t.Claims); err != nil {
		first := mismatch(binding, err, t)
		v.faults = append(v.faults, first)
		for _, e := range unmetConditions(binding, t) {
			if e.Claim != first.Name {
				v.faults = append(v.faults, mismatch(binding, e, t))
			}
		}
	} else if event, found := binding.UnnamedEvent(t.Claims, level); found {
		v.faults = append(v.faults, dsv.Fault{
			Name: auth.EventClaim,
			Code: dsv.ReasonClaim,
			Detail: fmt.Sprintf("binding %s: strangers can trigger the event %.64q, and the binding does not name it; "+
				"if the job may have these secrets, an administrator lists all events of the binding beside its other flags, "+
				"as in --claim %[3]s=push --claim %[3]s=%.64[2]s", binding.Path(), event, auth.EventClaim),
		})
	} else if binding.RefusesEmail(t.Claims, level) {
		v.faults = append(v.faults, dsv.Fault{
			Name: auth.EmailVerifiedClaim,
			Code: dsv.ReasonClaim,
			Detail: fmt.Sprintf("binding %s: it goes by your email address, and the JWT's claim %s is missing or not true; "+
				"verify the address at the issuer, or have an administrator use another claim in the binding", binding.Path(), auth.EmailVerifiedClaim),
		})
	}
	if v.values, err = binding.Values(t.Claims); err != nil {
		v.faults = append(v.faults, mismatch(binding, err, t))
	}
	if !policy.HasAnyRole(binding.Roles) {
		v.faults = append(v.faults, dsv.Fault{
			Code:   dsv.ReasonUnknownBinding,
			Detail: fmt.Sprintf("binding %s: its role was deleted, so an administrator must update it", binding.Path()),
		})
	}
	return v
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

// mismatch returns the reason for an error of [auth.Binding.Match] or [auth.Binding.Values].
func mismatch(binding *auth.Binding, err error, t *jwt.Token) dsv.Fault {
	fault := dsv.Fault{Code: dsv.ReasonClaim, Detail: fmt.Sprintf("binding %s: %v", binding.Path(), err)}
	var got []string
	if e, ok := errors.AsType[*auth.ClaimError](err); ok {
		fault.Name, got = e.Claim, e.Got
		fault.Detail += "; " + adviceFor(binding, e, t)
	}
	if e, ok := errors.AsType[*auth.VariableError](err); ok {
		fault.Name, got = e.Claim, e.Got
	}
	if fault.Name == "aud" {
		fault.Code = dsv.ReasonAudience
	} else if len(got) == 0 {
		fault.Code = dsv.ReasonClaimMissing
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
