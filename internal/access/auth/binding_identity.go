package auth

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// This file decides whether a binding restricts who may log in. Nodes use these rules when they apply the log, so
// changing them needs a new format level.

var errAdmitsAnyone = dsv.Invalid("claims", "would admit strangers: require a claim that identifies the caller, such as sub, repository, "+
	"project_path, nomad_namespace, groups, a verified email, or the name claim. A * may only follow a whole owner, as in acme/*")

// NamespaceClaim is the claim with the Kubernetes namespace of a pod.
const NamespaceClaim = "/kubernetes.io/namespace"

// nomadNamespaceClaim names the namespace of a Nomad job. It is an identity claim from level 6 on. A job's id is none,
// since every namespace can have a job of that id.
const nomadNamespaceClaim = "nomad_namespace"

// identityClaims name a caller, or an organization that it belongs to.
var identityClaims = []string{
	"sub", "oid", "tid", "hd",
	"repository", "repository_id", "repository_owner", "repository_owner_id", "enterprise_id", "workflow_ref",
	"project_path", "project_id", "namespace_path", "namespace_id", "job_project_path", "job_project_id",
	NamespaceClaim, "/kubernetes.io/serviceaccount/uid",
}

// commonClaims have values that any user of an issuer can get. They name nobody, even as the name claim.
var commonClaims = []string{
	"iss", "aud", "azp", "exp", "nbf", "iat", "nonce", "scope", "name", "email_verified",
	"ref", "ref_path", "ref_type", "ref_protected", "environment", "event_name", "workflow", "job_workflow_ref",
	"pipeline_source", "/kubernetes.io/serviceaccount/name", "/kubernetes.io/pod/name",
}

// admitsAnyone reports whether unrelated users of a shared issuer could log in. A variable for a pod's namespace is as
// good as a condition, since it confines each namespace to its own secrets.
func (b *Binding) admitsAnyone() bool {
	isNamespace := func(v Variable) bool { return v.Claim == NamespaceClaim }
	return !b.restrictsCallers() && !slices.ContainsFunc(b.Variables, isNamespace)
}

// restrictsCallers reports whether some condition restricts who may log in. A stored binding without one admits the
// pods of every Kubernetes namespace.
func (b *Binding) restrictsCallers() bool {
	return slices.ContainsFunc(b.Conditions, b.identifiesCaller)
}

// identifiesCaller reports whether a condition alone keeps out the unrelated users of a shared issuer.
func (b *Binding) identifiesCaller(c Condition) bool {
	claim := c.Claim
	if strings.LastIndex(claim, "/") == 0 { // The pointer /aud is the claim aud.
		claim = claim[1:]
	}
	var identifies bool
	switch {
	case claim == "email":
		identifies = slices.ContainsFunc(b.Conditions, requiresVerifiedEmail)
	case slices.Contains(identityClaims, claim), IsGroupClaim(claim):
		identifies = true
	case claim == nomadNamespaceClaim && !b.singleRole:
		identifies = true
	case c.Claim == b.NameClaim:
		identifies = !slices.Contains(commonClaims, claim)
	}
	tooWide := func(pattern string) bool { return !matchesOneOwner(claim, pattern) }
	return identifies && !slices.ContainsFunc(c.Values, tooWide)
}

// IsGroupClaim reports whether a claim lists the groups or the roles that a person has at the issuer.
func IsGroupClaim(claim string) bool {
	return strings.HasSuffix(claim, "groups") || strings.HasSuffix(claim, "roles")
}

func requiresVerifiedEmail(c Condition) bool {
	return c.Claim == EmailVerifiedClaim && slices.Equal(c.Values, []string{"true"})
}

// matchesOneOwner reports whether all values that match a pattern belong to one owner, such as a GitHub organization.
// "repo:acme/*" does, and "repo:acme*" does not, because anybody can register acme-other.
func matchesOneOwner(claim, pattern string) bool {
	if suffix, wildcard := strings.CutPrefix(pattern, "*"); wildcard {
		return claim == "email" && len(suffix) > 1 && suffix[0] == '@'
	}
	prefix, wildcard := strings.CutSuffix(pattern, "*")
	if !wildcard {
		return true
	}
	const separators = "/:"
	closed := prefix[:strings.LastIndexAny(prefix, separators)+1]
	segments := len(strings.FieldsFunc(closed, func(r rune) bool { return strings.ContainsRune(separators, r) }))
	switch {
	case claim == "email":
		return false
	case strings.HasPrefix(prefix, "system:"), strings.Contains(prefix, "://"):
		return segments >= 3 // system:serviceaccount:NAMESPACE: or spiffe://DOMAIN/PATH/
	case claim == "sub":
		return segments >= 2 // repo:OWNER/
	}
	return segments >= 1
}
