package login

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// maxProving is how many proofs from one address a member verifies at a time.
const maxProving = 2

// EndToEnd is a member's part in the login of an end-to-end client, which does the work of the gateway itself. Anybody
// can be that client, so no step checks a binding before it has verified a proof.
type EndToEnd struct {
	s       *Service
	key     ed25519.PublicKey
	address string
}

// EndToEnd returns this node's part in a login on one connection. The client at address has proved that it has the
// private half of key.
func (s *Service) EndToEnd(key ed25519.PublicKey, address string) EndToEnd {
	return EndToEnd{s, key, address}
}

// Keys returns the sorted public keys of end-to-end issuers that may have signed a JWT.
func (d EndToEnd) Keys(ctx context.Context, q e2e.Login) ([][]byte, error) {
	policy := d.s.partitions.Tokens().Policy()
	a, err := d.applicant(ctx, policy, q, nil)
	if err != nil {
		return nil, err
	}
	issuers, err := a.issuers(policy)
	if err != nil {
		return nil, err
	}
	keys := make([][]*jwt.Key, len(issuers))
	errs := make([]error, len(issuers))
	lists.Parallel(issuers, func(i int, issuer *auth.Issuer) {
		keys[i], errs[i] = d.s.keys.matchingKeys(ctx, issuer, a.jwt, q.Refetch)
	})
	if !slices.Contains(errs, nil) {
		return nil, errs[mainFailure(errs)]
	}
	encoded := lists.Map(slices.Concat(keys...), func(k *jwt.Key) []byte { return k.DER })
	slices.SortFunc(encoded, bytes.Compare)
	return encoded, nil
}

// Terms returns the pass that a JWT is good for. With an error, the result still names issuer, binding and caller, as
// far as they are known.
func (d EndToEnd) Terms(ctx context.Context, q e2e.Login) (e2e.LoginTerms, error) {
	settings := d.s.partitions.Tokens()
	a, err := d.applicant(ctx, settings.Policy(), q, d.key)
	if err != nil {
		return e2e.LoginTerms{}, err
	}
	bindings, err := d.s.admit(settings.Policy(), a)
	if err != nil {
		return e2e.LoginTerms{Login: bindings.describe().Login}, withFixedTimeTexts(err)
	}
	pass := bindings.pass(a.jwt, settings, d.s.partitions.Config().Level, [ed25519.PublicKeySize]byte{})
	pass.ExpiresMicros = 1 // A pass without an expiry is malformed, so this is a placeholder.
	stores := map[dsv.NodeID][]byte{}
	for member, store := range d.s.partitions.SettledStores() {
		stores[member] = store[:]
	}
	terms := bindings.terms()
	return e2e.LoginTerms{
		Pass:   pass.Bytes(),
		TTL:    terms.Lifetime().TTL,
		Stores: stores,
		Login:  describePass(settings, terms, pass, a.jwt).Login,
	}, nil
}

// Endorse is [Service.Endorse] for a pass that has the connection's key. The request must name its issuer.
func (d EndToEnd) Endorse(ctx context.Context, q e2e.Login) (signature []byte, l Result, _ error) {
	pass, err := auth.ParsePass(q.Pass)
	if err != nil || q.Issuer == "" {
		return nil, l, e2e.ErrMalformed
	}
	if !bytes.Equal(pass.Key[:], d.key) {
		return nil, l, refusal(dsv.ReasonSignature, "the login token has another key than this connection")
	}
	if err := d.s.partitions.AwaitSettings(ctx, pass.SettingsRevision); err != nil {
		return nil, l, err
	}
	settings := d.s.partitions.Tokens()
	q.Binding = "" // The pass names the bindings.
	a, err := d.applicant(ctx, settings.Policy(), q, q.Pass)
	if err != nil {
		return nil, l, err
	}
	if _, err := a.issuers(settings.Policy()); err != nil {
		return nil, l, err
	}
	if _, err := a.signedBy(a.issuer); err != nil {
		return nil, l, err
	}
	terms, err := d.s.termsOf(settings, pass)
	if err != nil || terms.Issuer.ID != a.issuer.ID {
		return nil, l, errTermsChanged
	}
	if err := checkPass(settings.Policy(), pass, terms, a.jwt, time.Now(), d.s.partitions.Config().Level); err != nil {
		return nil, l, withFixedTimeTexts(err)
	}
	return d.s.identity.Endorse(q.Pass), describePass(settings, terms, pass, a.jwt), nil
}

// applicant parses a login request. Its proof of the JWT's signature is accepted only if it was made for boundTo.
func (d EndToEnd) applicant(ctx context.Context, policy *auth.Policy, q e2e.Login, boundTo []byte) (applicant, error) {
	name, binding := auth.LoginNames(q.Issuer, q.Binding, func(name string) bool { return policy.IssuerNamed(name) != nil })
	named, err := issuerNamed(policy, name)
	if err != nil {
		return applicant{}, err
	}
	t, err := jwt.ParseUnsigned([]byte(q.UnsignedJWT))
	if err != nil {
		return applicant{}, err
	}
	signedBy := func(issuer *auth.Issuer) (*jwt.Key, error) {
		key, err := d.s.keys.byFingerprint(ctx, issuer, t, q.Key)
		if err != nil {
			return nil, err
		}
		release, err := d.s.proving.Acquire(ctx, d.address, 1, maxProving)
		if err != nil {
			return nil, errBusy
		}
		defer release()
		if !key.VerifyProof(t, q.Proof, jwt.Context{Cluster: d.s.member.ClusterID, Pass: boundTo}) {
			return nil, refusal(dsv.ReasonSignature, "the client did not prove that it has the JWT's signature")
		}
		return key, nil
	}
	return applicant{jwt: t, issuer: named, binding: binding, endToEnd: true, signedBy: signedBy}, nil
}

// fixedTimeTexts replaces the texts of [jwt.Token.CheckTimes], which say how far a time is from this node's clock.
var fixedTimeTexts = map[dsv.Code]string{
	dsv.ReasonExpired:     "the JWT has expired: get a new one",
	dsv.ReasonNotYetValid: "the JWT is not valid yet: compare the clocks of issuer and nodes",
	dsv.ReasonTooOld:      "the JWT was issued longer ago than the binding allows: get a new one",
}

// withFixedTimeTexts makes a refusal identical on members whose clocks differ, because the client believes a refusal
// only if k members send the same one.
func withFixedTimeTexts(err error) error {
	if dsv.CodeOf(err) != dsv.CodeLoginRefused {
		return err
	}
	var faults []dsv.Fault
	for _, fault := range dsv.AsError(err).Faults {
		if text, found := fixedTimeTexts[fault.Code]; found && fault.Name != "" {
			fault.Detail = text
		}
		if !slices.Contains(faults, fault) {
			faults = append(faults, fault)
		}
	}
	return dsv.LoginRefused(faults[0], faults[1:]...)
}
