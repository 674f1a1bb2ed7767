package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// CreateChild returns a new token with the caller's identity, and with all or some of its rights. Its expiry is fixed.
// The caller wipes it.
func (lg *Logins) CreateChild(ctx context.Context, s *Session, q dsv.ChildRequest) (dsv.Login, error) {
	spec := ChildSpec{Lifetime: auth.Lifetime{TTL: q.Life}, Roles: q.Roles, Verbs: q.Verbs, Namespace: q.Namespace}
	return lg.CreateChildFromSpec(ctx, s, spec)
}

// ChildSpec is a [dsv.ChildRequest] with what only Vault's API can ask for.
type ChildSpec struct {
	Lifetime     auth.Lifetime // A maximum or a period makes the child renewable.
	Roles, Verbs []string
	Namespace    dsv.Namespace
	Label        string // as in an auth.Link
}

// CreateChildFromSpec is CreateChild for a ChildSpec.
func (lg *Logins) CreateChildFromSpec(_ context.Context, s *Session, q ChildSpec) (dsv.Login, error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditLogin, Detail: "child token"})
	if q.Lifetime.TTL < 0 {
		return dsv.Login{}, dsv.Invalid("ttl", "is negative")
	}
	keeps := dsv.ChildRequest{Roles: q.Roles, Verbs: q.Verbs, Namespace: q.Namespace}
	narrowing, err := s.Caller.Narrowing(keeps, lg.partitions.Config().Level)
	if err != nil {
		return dsv.Login{}, err
	}
	if err := lg.partitions.Config().Level.CheckWritable(); err != nil {
		return dsv.Login{}, err
	}
	if err := lg.freshness.CheckIsolation(); err != nil {
		return dsv.Login{}, err
	}
	link := childExpiry(s, q.Lifetime)
	link.Narrowing = narrowing
	link.Label = auth.CleanLabel(q.Label)
	link.Label = link.Label[:min(len(link.Label), auth.MaxLabel)]
	token, chain, err := lg.loginService.Child(s.Signer, link)
	if err != nil {
		return dsv.Login{}, err
	}
	child := bearerOf(s.Caller.Narrowed(narrowing), s.Signer, chain)
	child.Caller.ExpiresMicros = link.ExpiresMicros
	l := child.Describe()
	l.Token = token
	return l, nil
}

// childExpiry returns a link with the initial expiry and the lease of a new child. A fixed expiry is no later than the
// parent's current expiry, and a hard expiry is no later than the parent's hard expiry.
func childExpiry(s *Session, lifetime auth.Lifetime) (link auth.Link) {
	lifetime.TTL = min(cmp.Or(lifetime.TTL, auth.DefaultTTL), auth.MaxTTL)
	parentExpiry := s.Caller.ExpiresMicros
	if !lifetime.Periodic && lifetime.Max == 0 {
		link.ExpiresMicros = request.ChildExpiry(lifetime.TTL, parentExpiry)
		return link
	}
	if parent := s.Signer.Chain; parent != nil {
		parentExpiry = parent.HardExpiresMicros()
	}
	link.ExpiresMicros, link.Lease = lifetime.ForChild(time.Now(), parentExpiry)
	return link
}

// LookupToken describes a valid token. Any token can be named by its text. An accessor works only for the session's own
// token and its children.
func (lg *Logins) LookupToken(ctx context.Context, s *Session, ref dsv.TokenRef) (Bearer, error) {
	ctx, cancel := context.WithTimeout(ctx, lg.timeout)
	defer cancel()
	signer, chain, err := lg.resolveTokenRef(s, ref)
	if err != nil {
		return Bearer{}, err
	}
	caller, err := lg.callerOfRef(ctx, ref, signer, chain)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		return Bearer{}, request.ErrNoToken
	}
	return bearerOf(caller, signer, chain), err
}

// RevokeToken revokes a pass or a child that LookupToken finds, and all its children. It also succeeds for a token that
// is already expired or revoked.
func (lg *Logins) RevokeToken(ctx context.Context, s *Session, ref dsv.TokenRef) error {
	ctx, cancel := context.WithTimeout(ctx, lg.timeout)
	defer cancel()
	signer, chain, err := lg.resolveTokenRef(s, ref)
	if err != nil {
		return err
	}
	_, err = lg.callerOfRef(ctx, ref, signer, chain)
	switch {
	case err == nil && chain == nil:
		return errStaticToken
	case err != nil && dsv.KindOf(err) != dsv.KindUnauthenticated:
		return err
	case err != nil && chain != nil && lg.loginService.MayBeRenewed(chain): // Only a revocation note rules out a renewal.
	case err != nil && lg.isExpiredOrInvalidated(ref, chain):
		return nil
	case err != nil && (chain == nil || !lg.loginService.IsRevoked(chain)):
		return request.ErrNoToken
	}
	// If this node already has the revocation note, it sends it again, since an earlier try may have reached too few
	// members.
	s.auditRevocation(chain)
	return lg.loginService.Revoke(ctx, signer, chain)
}

// callerOfRef is callerOf for the result of resolveTokenRef. An end-to-end token whose text arrives in a request body
// is reported as exposed, just as if it had been the request's own token.
func (lg *Logins) callerOfRef(ctx context.Context, ref dsv.TokenRef, signer *auth.Signer, chain *auth.Chain) (*auth.Caller, error) {
	caller, err := lg.authn.callerOf(ctx, signer, chain)
	if err == nil && caller.EndToEnd && ref.Token.Len() > 0 {
		lg.loginService.ReportExposedToken(ctx, caller, signer)
	}
	return caller, err
}

// resolveTokenRef returns the chain of the token that ref names, which is nil for a static token, and the signer that
// may act for it. It verifies no signature.
func (lg *Logins) resolveTokenRef(s *Session, ref dsv.TokenRef) (*auth.Signer, *auth.Chain, error) {
	switch {
	case (ref.Token.Len() == 0) == (ref.Accessor == ""):
		return nil, nil, request.ErrTokenRef
	case s.Signer.Chain == nil && ref.Accessor == s.Signer.ID:
		return s.Signer, nil, nil
	case auth.IsID(ref.Accessor): // It is the accessor of another static token.
		return nil, nil, auth.ErrNotParent
	case ref.Accessor != "":
		chain, err := s.Signer.ChainOf(ref.Accessor)
		return s.Signer, chain, err
	}
	signer, err := auth.ParseSigner(lg.member.ClusterID, ref.Token.Reveal())
	if err != nil {
		return nil, nil, request.ErrNoToken
	}
	return signer, signer.Chain, nil
}

// isExpiredOrInvalidated reports whether a refused token has expired, or was invalidated by the settings. A mistyped
// text is refused too while the real token stays valid, so the text must be genuine. An accessor has already been
// checked by its hash.
func (lg *Logins) isExpiredOrInvalidated(ref dsv.TokenRef, chain *auth.Chain) bool {
	if ref.Accessor == "" && lg.authn.RefusedCaller(ref.Token).ID == "" {
		return false
	}
	if chain == nil {
		return true
	}
	_, err := lg.partitions.Tokens().CallerOf(chain, time.Now().UnixMicro())
	return err != nil || hasPassed(lg.loginService.ExpiryOf(chain))
}
