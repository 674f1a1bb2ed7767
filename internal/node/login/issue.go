package login

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// maxIssuing is how many logins of one binding a gateway works on at a time, and how many renewals.
	maxIssuing = 16
)

// Login verifies a JWT, and returns a pass that at least k members have signed. The JWT's signature stays on this
// node. With an error, the result still names issuer, binding and caller, as far as they are known.
func (s *Service) Login(ctx context.Context, q dsv.LoginRequest) (Result, error) {
	settings := s.partitions.Tokens()
	if err := s.RefuseEndToEndJWT(ctx, q.JWT); err != nil {
		return Result{}, err
	}
	named, err := issuerNamed(settings.Policy(), q.Issuer)
	if err != nil {
		return Result{}, err
	}
	t, signature, err := jwt.Parse(q.JWT.Reveal())
	if err != nil {
		return admitted{{issuer: named}}.describe(), err
	}
	defer signature.Wipe()
	bindings, err := s.admit(settings.Policy(), applicant{jwt: t, issuer: named, binding: q.Binding, signedBy: s.verifier(ctx, t, signature)})
	if err != nil {
		return bindings.describe(), err
	}
	first := bindings[0]
	release, err := s.issuing.Acquire(ctx, first.binding.ID, 1, maxIssuing)
	if err != nil {
		return bindings.describe(), errBusy
	}
	defer release()

	fresh := auth.NewToken()
	defer fresh.Secret.Wipe()
	pass := bindings.pass(t, settings, s.partitions.Config().Level, fresh.Public())
	request := &wire.Endorse{Pass: pass.Bytes(), UnsignedJwt: t.Unsigned, Key: first.key.Fingerprint[:]}
	request.Proof = first.key.Prove(t, signature, jwt.Context{Cluster: s.member.ClusterID, Pass: request.Pass})
	call := func(ctx context.Context, member dsv.NodeID) (*wire.Endorsement, error) {
		if member == s.member.Node { // This node has verified the JWT itself, and needs no proof.
			return &wire.Endorsement{Signature: s.identity.Endorse(request.Pass)}, nil
		}
		return s.peers.Endorse(ctx, member, request)
	}
	endorsements, err := s.collectEndorsements(ctx, "confirm the login", proof.Pass, request.Pass, call)
	if err != nil {
		return bindings.describe(), err
	}

	chain := auth.NewChain(auth.Chain{Pass: pass, Endorsements: endorsements})
	l := describePass(settings, bindings.terms(), pass, t)
	l.Token = chain.Text(fresh.Secret, s.member.Quorum.K)
	l.Accessor = chain.CheckedAccessorText()
	l.Expires, l.TTL = ExpiryAndTTL(pass.ExpiresMicros)
	return l, nil
}

// verifier returns applicant.signedBy for a JWT that this node has received with its signature.
func (s *Service) verifier(ctx context.Context, t *jwt.Token, signature dsv.Secret) func(*auth.Issuer) (*jwt.Key, error) {
	return func(issuer *auth.Issuer) (*jwt.Key, error) {
		return s.keys.find(ctx, issuer, t, func(k *jwt.Key) bool { return k.Verify(t, signature) })
	}
}

// collectEndorsements returns k to k+2 verified signatures of distinct members on a pass or a renewal.
func (s *Service) collectEndorsements(
	ctx context.Context, action string, label proof.Label, message []byte,
	call func(context.Context, dsv.NodeID) (*wire.Endorsement, error),
) ([]auth.Endorsement, error) {
	stores := s.partitions.SettledStores()
	k := s.member.Quorum.K
	q := quorum{need: k, want: k + auth.SpareEndorsements, action: action}
	return callQuorum(ctx, s.partitions.Config().Members, q, func(ctx context.Context, member dsv.NodeID) (auth.Endorsement, error) {
		response, err := call(ctx, member)
		if err != nil {
			return auth.Endorsement{}, err
		}
		e := auth.NewEndorsement(stores[member], response.GetSignature())
		if !e.SignedBy(stores[member], label, s.member.ClusterID, message) {
			return auth.Endorsement{}, unavailable("its signature is not one of its active store")
		}
		return e, nil
	})
}

// ExpiryAndTTL returns Expires and TTL of a [dsv.Login]. The TTL of a token that expires is at least one second,
// because clients take 0 to mean "never expires", or else log in again in a tight loop.
func ExpiryAndTTL(expiresMicros int64) (expires dsv.Time, ttl int64) {
	if expiresMicros == 0 {
		return dsv.Time{}, 0
	}
	left := time.Until(time.UnixMicro(expiresMicros)).Round(time.Second)
	return dsv.TimeOf(expiresMicros), max(1, int64(left/time.Second))
}
