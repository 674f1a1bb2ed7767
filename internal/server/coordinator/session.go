package coordinator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/server/tracing"
)

// Session is an authenticated caller, for the time of one request.
type Session struct {
	Caller *auth.Caller
	Signer *auth.Signer // proves the caller's identity to the holders
	Trail  *audit.Trail // makes the gateway's audit records; it may be nil
	// Direct is nil unless the caller is an end-to-end client.
	Direct *Direct
	// Span is the span of the request, or nil if it is not traced.
	Span *tracing.Span
	// Protected are the prefixes under which an ordinary caller has no verb but audit.
	Protected dsv.Protected

	// Hold charges bytes of memory to the caller before a large answer takes them, and may refuse.
	// It may be nil.
	Hold func(bytes int) error

	level uint32 // of the cluster, which decides the form of accessors

	rep *replica.Replica // tells which names of a search the trail may keep
}

// Reserve announces that an answer is about to take so many bytes of memory. It fails if the caller's quota
// has no room for them.
func (s *Session) Reserve(bytes int) error {
	if s.Hold == nil {
		return nil
	}
	return s.Hold(bytes)
}

// proof returns what a holder needs to check the caller's right to verbs for itself.
func (s *Session) proof(verbs auth.Verb) peer.Proof {
	return peer.Proof{Caller: s.Signer, Verbs: verbs, Revision: s.Caller.Revision, Reader: audit.CallerOf(s.Caller), Span: s.Span}
}

const (
	// maxSigners is how many signers are cached at a time.
	maxSigners = 4096
	// keepSigners is how long a signer is cached at most. Whoever compromises a node can act for its callers.
	keepSigners = time.Minute
)

// Authenticate returns the session of the bearer of a token. It reads only the settings that this node has
// applied.
func (c *Coordinator) Authenticate(ctx context.Context, token dsv.Secret) (*Session, error) {
	if err := c.rep.Health().CanAuthenticate(); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(token.Reveal())
	signer, cached := c.signers.Get(sum)
	if !cached {
		var err error
		signer, err = auth.ParseSigner(c.rep.ClusterID(), token.Reveal())
		if err != nil {
			return nil, cmp.Or(c.cfg.Logins.RefuseEndToEndJWT(ctx, token), err)
		}
	}
	caller, err := c.callerOf(ctx, signer, signer.Chain)
	if err != nil {
		return nil, cmp.Or(c.rep.Health().Refusal(health.TokensUnread), err)
	}
	if err := authorizeBearer(caller); err != nil {
		c.cfg.Logins.NoteExposedToken(ctx, caller, signer)
		return nil, err
	}
	if !cached {
		c.cacheSigner(sum, signer)
	}
	return &Session{Caller: caller, Signer: signer, Protected: c.rep.Protected(), level: c.rep.Config().Level, rep: c.rep}, nil
}

// callerOf returns the caller of a chain, or without one that of the signer's static token.
func (c *Coordinator) callerOf(ctx context.Context, signer *auth.Signer, chain *auth.Chain) (*auth.Caller, error) {
	if chain != nil {
		return c.cfg.Logins.Authenticate(ctx, chain)
	}
	return c.rep.Tokens().Authenticate(signer, time.Now().UnixMicro())
}

// cacheSigner keeps a signer for a while, because deriving its key takes longer than reading a secret.
func (c *Coordinator) cacheSigner(sum [sha256.Size]byte, signer *auth.Signer) {
	c.signers.Add(sum, signer)
	if !c.purgePending.Swap(true) {
		time.AfterFunc(keepSigners, func() {
			c.purgePending.Store(false) // This comes first, so that a signer added from now on starts a new timer.
			c.signers.Purge()
		})
	}
}
