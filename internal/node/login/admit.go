package login

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
)

// maxExplained is how many bindings a refusal names.
const maxExplained = 3

// candidate is a binding whose issuer has signed a JWT, with the result of checking that JWT's claims.
type candidate struct {
	claimsResult
	issuer  *auth.Issuer
	binding *auth.Binding
	key     *jwt.Key
}

// admitted is the bindings that admit a JWT, in the order of their ids.
type admitted []candidate

// applicant is a client that asks for a pass.
type applicant struct {
	jwt      *jwt.Token
	issuer   *auth.Issuer // nil unless the login names one
	binding  string       // "" unless the login names one
	endToEnd bool
	// signedBy returns the issuer's key that has signed the JWT. It fails unless the applicant has shown that
	// signature, or proved that it has it.
	signedBy func(*auth.Issuer) (*jwt.Key, error)
}

// admit returns the bindings that admit a JWT. It checks bindings only after it has verified the signature, so a client
// without a JWT from the issuer learns nothing about them. With an error, it returns one candidate, filled in as far as
// it is known.
func (s *Service) admit(policy *auth.Policy, a applicant) (admitted, error) {
	t := a.jwt
	bindingName := a.binding
	issuers, err := a.issuers(policy)
	if err != nil {
		return admitted{{issuer: a.issuer}}, err
	}
	keys := make([]*jwt.Key, len(issuers))
	errs := make([]error, len(issuers))
	lists.Parallel(issuers, func(i int, issuer *auth.Issuer) {
		keys[i], errs[i] = a.signedBy(issuer)
	})
	signer := slices.Index(errs, nil)
	if signer < 0 {
		i := mainFailure(errs)
		return admitted{{issuer: issuers[i]}}, errs[i]
	}

	level := s.partitions.Config().Level
	var candidates, unnamed []candidate
	for i, issuer := range issuers {
		if errs[i] != nil {
			continue
		}
		for _, binding := range bindingsOf(policy, issuer, bindingName) {
			v := checkClaims(policy, issuer, binding, t, time.Now(), level)
			c := candidate{claimsResult: v, issuer: issuer, binding: binding, key: keys[i]}
			if bindingName != "" || !binding.RequiresExplicitLogin() {
				candidates = append(candidates, c)
			} else if len(v.faults) == 0 {
				unnamed = append(unnamed, c)
			}
		}
	}
	if len(candidates) == 0 && len(unnamed) == 0 {
		return admitted{{issuer: issuers[signer]}}, errNoBinding(issuers[signer], bindingName)
	}
	chosen, err := choose(candidates, unnamed, t)
	if err != nil {
		return chosen, err
	}
	return chosen, checkLogout(policy, chosen[0].issuer, chosen[0].name, t, time.Now())
}

// mainFailure returns the index of the error to report if all issuers have failed. It prefers an issuer that could not
// be checked, because that may be the right one.
func mainFailure(errs []error) int {
	return max(0, slices.IndexFunc(errs, func(err error) bool { return dsv.CodeOf(err) != dsv.CodeLoginRefused }))
}

// issuerNamed returns the issuer with the given name, or nil if the name is empty.
func issuerNamed(policy *auth.Policy, name string) (*auth.Issuer, error) {
	named := policy.IssuerNamed(name)
	if named == nil && name != "" {
		return nil, refusal(dsv.ReasonUnknownIssuer, "the cluster has no issuer %.64q: see dsvctl issuer list", name)
	}
	return named, nil
}

// issuers returns the result of issuersFor, narrowed to the issuers of the applicant's mode: end-to-end or ordinary.
func (a applicant) issuers(policy *auth.Policy) ([]*auth.Issuer, error) {
	all, err := issuersFor(a.issuer, policy, a.jwt)
	if err != nil {
		return nil, err
	}
	usable := lists.FilterMap(all, func(i *auth.Issuer) (*auth.Issuer, bool) { return i, checkMode(i, a.jwt, a.endToEnd) == nil })
	if len(usable) == 0 {
		nearest := max(0, slices.IndexFunc(all, func(i *auth.Issuer) bool { return i.EndToEnd == a.endToEnd }))
		return nil, checkMode(all[nearest], a.jwt, a.endToEnd)
	}
	return usable, nil
}

// issuersFor returns the named issuer, or if that is nil all that the JWT claims to come from. Kubernetes clusters
// often share one iss.
func issuersFor(named *auth.Issuer, policy *auth.Policy, t *jwt.Token) ([]*auth.Issuer, error) {
	if named != nil {
		return []*auth.Issuer{named}, checkOrigin(named, t)
	}
	issuers := lists.FilterMap(policy.Issuers(), func(i *auth.Issuer) (*auth.Issuer, bool) { return i, checkOrigin(i, t) == nil })
	if len(issuers) == 0 {
		return nil, refusal(dsv.ReasonUnknownIssuer,
			"the cluster has no issuer for a JWT with iss %.200q and sub %.200q: see dsvctl issuer list", t.Text("iss"), t.Text("sub"))
	}
	return issuers, nil
}

// bindingsOf returns the named binding of an issuer, or without a name all of them.
func bindingsOf(policy *auth.Policy, issuer *auth.Issuer, name string) []*auth.Binding {
	if name == "" {
		return lists.FilterMap(policy.Bindings(), func(b *auth.Binding) (*auth.Binding, bool) {
			return b, b.IssuerID == issuer.ID && !b.IsTemporary()
		})
	}
	if b := policy.BindingNamed(issuer.Name, name); b != nil && b.IssuerID == issuer.ID {
		return []*auth.Binding{b}
	}
	return nil
}

func errNoBinding(issuer *auth.Issuer, name string) error {
	if name == "" {
		return refusal(dsv.ReasonUnknownBinding, "the issuer %s has no binding: see dsvctl binding create", issuer.Name)
	}
	return refusal(dsv.ReasonUnknownBinding, "the issuer %s has no binding %.64q: see dsvctl binding list", issuer.Name, name)
}

// choose returns the candidates without faults. If there are none, the error has the faults of the closest candidates.
// unnamed are the bindings that would admit the JWT if the login named them.
func choose(candidates, unnamed []candidate, t *jwt.Token) (admitted, error) {
	admitting := admitted(lists.FilterMap(candidates, func(c candidate) (candidate, bool) { return c, len(c.faults) == 0 }))
	if len(admitting) > 0 {
		paths := lists.Map(admitting, func(c candidate) string { return c.binding.Path() })
		slices.SortFunc(admitting, func(a, b candidate) int { return cmp.Compare(a.binding.ID, b.binding.ID) })
		if err := admitting.terms().CheckCombinable(); err != nil {
			return admitting[:1], refusal(dsv.ReasonAmbiguous, "%d bindings admit the JWT, and cannot be combined: %v. Name one of them: %.1000s",
				len(paths), err, strings.Join(paths, ", "))
		}
		return admitting, nil
	}

	explained := closest(candidates, t)
	for _, c := range unnamed[:min(len(unnamed), maxExplained)] {
		c.faults = []dsv.Fault{{
			Code:   dsv.ReasonAmbiguous,
			Detail: fmt.Sprintf("binding %s belongs to a prefix, so it applies only to a login that names it: DSV_BINDING=%[1]s", c.binding.Path()),
		}}
		explained = append(explained, c)
	}
	var faults []dsv.Fault
	for _, c := range explained {
		for _, fault := range c.faults {
			if !slices.Contains(faults, fault) {
				faults = append(faults, fault)
			}
		}
	}
	return explained[:1], dsv.LoginRefused(faults[0], faults[1:]...)
}

// closest returns up to maxExplained of the candidates with the fewest unmet conditions.
func closest(candidates []candidate, t *jwt.Token) []candidate {
	if len(candidates) == 0 {
		return nil
	}
	distance := func(c candidate) int { return len(unmetConditions(c.binding, t)) }
	fewest := slices.Min(lists.Map(candidates, distance))
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return distance(c) > fewest })
	return candidates[:min(len(candidates), maxExplained)]
}

func (a admitted) terms() auth.Terms {
	return auth.Terms{Issuer: a[0].issuer, Bindings: lists.Map(a, func(c candidate) *auth.Binding { return c.binding })}
}

// pass returns the pass that the bindings give for a JWT, at a revision of the settings and a format level.
func (a admitted) pass(t *jwt.Token, settings *auth.TokenSet, level format.Level, key [ed25519.PublicKeySize]byte) *auth.Pass {
	first := a[0]
	expiry, lease := a.terms().Lifetime().ForPass(time.Now())
	pass := &auth.Pass{
		BindingID:       first.binding.ID,
		RoleID:          first.binding.Roles[0].ID,
		BindingRevision: first.binding.Revision,
		IssuerRevision:  first.issuer.Revision,
		Values:          first.values,
		Others: lists.Map(a[1:], func(c candidate) auth.Admission {
			return auth.Admission{BindingID: c.binding.ID, Revision: c.binding.Revision, Values: c.values}
		}),
		SettingsRevision: settings.Revision(),
		Name:             first.name,
		Key:              key,
		ExpiresMicros:    expiry,
		Lease:            lease,
	}
	pass.SetGroups(settings.Policy(), a.terms(), t.Claims)
	pass.SetReplica(auth.ReplicaOf(t.Claims, first.name), level)
	return pass
}

// Result is a login, with what only the audit log needs of it.
type Result struct {
	dsv.Login
	Groups []string // see auth.Terms.GroupPaths
}

// describe returns what is known of the caller before there is a pass.
func (a admitted) describe() Result {
	first := a[0]
	l := dsv.Login{Name: first.name}
	if first.issuer != nil {
		l.Issuer = first.issuer.Name
		l.IssuerKind = first.issuer.Kind
	}
	if first.binding != nil {
		l.Binding = first.binding.Name
		l.Bindings = a.terms().BindingNames()
	}
	return Result{Login: l}
}

// describePass returns the fields of a login's result that depend on neither the key nor the expiry of the pass.
func describePass(settings *auth.TokenSet, terms auth.Terms, pass *auth.Pass, t *jwt.Token) Result {
	caller := terms.Caller(settings, auth.NewChain(auth.Chain{Pass: pass}))
	l := dsv.Login{
		Caller:     caller.ID,
		Name:       caller.Name,
		Replica:    caller.Replica,
		Role:       auth.SoleElement(caller.RoleNames()),
		Roles:      caller.RoleNames(),
		Issuer:     terms.Issuer.Name,
		IssuerKind: terms.Issuer.Kind,
		Binding:    caller.Bindings[0],
		Bindings:   caller.Bindings,
		Metadata:   metadataOf(terms.Issuer, t),
	}
	return Result{Login: l, Groups: terms.GroupPaths(settings.Policy(), pass)}
}
