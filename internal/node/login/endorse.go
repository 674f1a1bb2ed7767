package login

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// maxEndorsing is how many proofs of one gateway a member verifies at a time.
const maxEndorsing = 2

// Endorse signs a pass for a gateway that proves that it has a JWT for it. It trusts none of the gateway's checks, and
// repeats them with this node's own settings, clock and copy of the issuer's keys.
func (s *Service) Endorse(ctx context.Context, gateway dsv.NodeID, q *wire.Endorse) (*wire.Endorsement, error) {
	pass, err := auth.ParsePass(q.GetPass())
	if err != nil {
		return nil, err
	}
	if err := s.partitions.AwaitSettings(ctx, pass.SettingsRevision); err != nil {
		return nil, err
	}
	settings := s.partitions.Tokens()
	terms, err := s.termsOf(settings, pass)
	if err != nil {
		return nil, err
	}
	t, err := jwt.ParseUnsigned(q.GetUnsignedJwt())
	if err != nil {
		return nil, err
	}
	if err := checkMode(terms.Issuer, t, false); err != nil {
		return nil, err
	}
	if err := checkPass(settings.Policy(), pass, terms, t, time.Now(), s.partitions.Config().Level); err != nil {
		return nil, err
	}
	key, err := s.keys.byFingerprint(ctx, terms.Issuer, t, q.GetKey())
	if err != nil {
		return nil, err
	}

	release, err := s.endorsing.Acquire(ctx, string(gateway), 1, maxEndorsing)
	if err != nil {
		return nil, errBusy
	}
	defer release()
	if !key.VerifyProof(t, q.GetProof(), jwt.Context{Cluster: s.member.ClusterID, Pass: q.GetPass()}) {
		return nil, refusal(dsv.ReasonSignature, "%s did not prove that it has the JWT's signature", gateway)
	}
	return &wire.Endorsement{Signature: s.identity.Endorse(q.GetPass())}, nil
}

var errTermsChanged = refusal(dsv.ReasonUnknownBinding, "the binding, its issuer or its role has changed")

// termsOf returns the issuer and the bindings of a pass that is to be endorsed.
func (s *Service) termsOf(settings *auth.TokenSet, pass *auth.Pass) (auth.Terms, error) {
	terms, ok := settings.TermsOf(pass)
	if !ok {
		return terms, errTermsChanged
	}
	if err := terms.CheckCombinable(); err != nil {
		return terms, refusal(dsv.ReasonAmbiguous, "the bindings of the login token cannot be combined: %v", err)
	}
	return terms, nil
}

// checkPass returns nil if a JWT entitles its bearer to a pass, provided that its issuer has signed it.
func checkPass(policy *auth.Policy, pass *auth.Pass, terms auth.Terms, t *jwt.Token, now time.Time, level format.Level) error {
	if err := checkOrigin(terms.Issuer, t); err != nil {
		return err
	}
	for i, admission := range pass.Admissions() {
		switch v := checkClaims(policy, terms.Issuer, terms.Bindings[i], t, now, level); {
		case len(v.faults) > 0:
			return dsv.LoginRefused(v.faults[0], v.faults[1:]...)
		case v.name != pass.Name:
			return refusal(dsv.ReasonClaim, "the login token has another name than the JWT")
		case !slices.Equal(v.values, admission.Values):
			return refusal(dsv.ReasonClaim, "the login token and the JWT fill a variable differently")
		}
	}
	if pass.Replica != "" && pass.Replica != auth.ReplicaOf(t.Claims, pass.Name) {
		return refusal(dsv.ReasonClaim, "the login token names another replica than the JWT")
	}
	if !pass.HasOnlyGroupsOf(t.Claims) {
		return refusal(dsv.ReasonClaim, "the login token names a group that the JWT lacks")
	}
	lifetime := terms.Lifetime()
	latest := now.Add(jwt.Leeway)
	clocks := "the nodes"
	if terms.Issuer.EndToEnd {
		clocks = "this machine and the nodes"
	}
	switch {
	case pass.ExpiresMicros > latest.Add(lifetime.TTL).UnixMicro(), !lifetime.AllowsLease(pass.Lease, latest):
		return refusal(dsv.ReasonNotYetValid, "the login token lasts longer than its binding allows: compare the clocks of %s", clocks)
	case pass.ExpiresMicros <= now.UnixMicro():
		return refusal(dsv.ReasonExpired, "the login token has ended already: compare the clocks of %s", clocks)
	}
	return checkLogout(policy, terms.Issuer, pass.Name, t, now)
}
