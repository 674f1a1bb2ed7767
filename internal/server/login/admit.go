package login

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/jwt"
)

// maxExplained is how many bindings a refusal names.
const maxExplained = 3

// candidate is a binding whose issuer has signed a JWT, with its verdict on that JWT.
type candidate struct {
	auth.Terms
	key    *jwt.Key
	name   string
	faults []dsv.Fault
}

// admit returns the one binding that admits a JWT. Bindings are looked at only once the signature is verified, so a
// stranger to the issuer learns nothing of them. With an error, the candidate is filled as far as it is known.
func (s *Service) admit(
	ctx context.Context, policy *auth.Policy, named *auth.Issuer, bindingName string, t *jwt.Token, signature dsv.Secret,
) (candidate, error) {
	issuers, err := issuersFor(named, policy, t)
	if err != nil {
		return candidate{Terms: auth.Terms{Issuer: named}}, err
	}
	keys := make([]*jwt.Key, len(issuers))
	errs := make([]error, len(issuers))
	lists.AtOnce(issuers, func(i int, issuer *auth.Issuer) {
		keys[i], errs[i] = s.keys.find(ctx, issuer, t, func(k *jwt.Key) bool { return k.Verify(t, signature) })
	})
	signer := slices.Index(errs, nil)
	if signer < 0 {
		// An issuer that cannot be asked may be the right one, so its error comes first.
		i := max(0, slices.IndexFunc(errs, func(err error) bool { return dsv.KindOf(err) == dsv.KindUnavailable }))
		return candidate{Terms: auth.Terms{Issuer: issuers[i]}}, errs[i]
	}

	var candidates []candidate
	for i, issuer := range issuers {
		if errs[i] != nil {
			continue
		}
		for _, binding := range bindingsOf(policy, issuer, bindingName) {
			c := candidate{Terms: auth.Terms{Issuer: issuer, Binding: binding, Role: policy.Role(binding.RoleID)}, key: keys[i]}
			c.name, c.faults = checkClaims(c.Terms, t, time.Now())
			candidates = append(candidates, c)
		}
	}
	if len(candidates) == 0 {
		return candidate{Terms: auth.Terms{Issuer: issuers[signer]}}, errNoBinding(issuers[signer], bindingName)
	}
	return choose(candidates, t)
}

// issuersFor returns the named issuer, or if that is nil all that the JWT claims to come from. Kubernetes clusters
// often share one iss.
func issuersFor(named *auth.Issuer, policy *auth.Policy, t *jwt.Token) ([]*auth.Issuer, error) {
	if named != nil {
		return []*auth.Issuer{named}, checkOrigin(named, t)
	}
	issuers := lists.Pick(policy.Issuers(), func(i *auth.Issuer) (*auth.Issuer, bool) { return i, checkOrigin(i, t) == nil })
	if len(issuers) == 0 {
		return nil, refusal(dsv.ReasonUnknownIssuer,
			"the cluster has no issuer for a JWT with iss %.200q and sub %.200q: see dsvctl issuer list", t.Text("iss"), t.Text("sub"))
	}
	return issuers, nil
}

// bindingsOf returns the named binding of an issuer, or without a name all of them.
func bindingsOf(policy *auth.Policy, issuer *auth.Issuer, name string) []*auth.Binding {
	if name == "" {
		return lists.Pick(policy.Bindings(), func(b *auth.Binding) (*auth.Binding, bool) { return b, b.IssuerID == issuer.ID })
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

// choose returns the only candidate without faults. If all have faults, it returns those of the closest ones.
func choose(candidates []candidate, t *jwt.Token) (candidate, error) {
	admitting := lists.Pick(candidates, func(c candidate) (candidate, bool) { return c, len(c.faults) == 0 })
	if len(admitting) == 1 {
		return admitting[0], nil
	}
	if len(admitting) > 1 {
		paths := lists.Map(admitting, func(c candidate) string { return c.Binding.Path() })
		return admitting[0], refusal(dsv.ReasonAmbiguous,
			"%d bindings admit the JWT, so name one of them: %.1000s", len(paths), strings.Join(paths, ", "))
	}

	distance := func(c candidate) int { return len(unmetConditions(c.Binding, t)) }
	fewest := slices.Min(lists.Map(candidates, distance))
	closest := slices.DeleteFunc(candidates, func(c candidate) bool { return distance(c) > fewest })
	var faults []dsv.Fault
	for _, c := range closest[:min(len(closest), maxExplained)] {
		for _, fault := range c.faults {
			if !slices.Contains(faults, fault) {
				faults = append(faults, fault)
			}
		}
	}
	return closest[0], dsv.LoginRefused(faults[0], faults[1:]...)
}

// describe returns what is known of the caller.
func (c candidate) describe() dsv.Login {
	l := dsv.Login{Name: c.name}
	if c.Issuer != nil {
		l.Issuer = c.Issuer.Name
		l.IssuerKind = c.Issuer.Kind
	}
	if c.Binding != nil {
		l.Binding = c.Binding.Name
		l.Role = c.Binding.Role
	}
	return l
}
