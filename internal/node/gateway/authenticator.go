package gateway

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

const (
	// maxSigners is how many signers are cached at a time.
	maxSigners = 4096
	// signerCacheTTL is the longest that a signer is cached. It is short, because an attacker who compromises a node
	// can act for the callers in this cache.
	signerCacheTTL = time.Minute
)

// Authenticator turns the token of a request into a [Session], and explains why it refuses one.
type Authenticator struct {
	member     replica.Member
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions

	loginService *login.Service

	signers      *lru.Cache[[sha256.Size]byte, *auth.Signer] // by SHA-256 of the token's text
	purgePending atomic.Bool                                 // a timer will empty signers
}

func newAuthenticator(cfg Config) *Authenticator {
	signers, _ := lru.New[[sha256.Size]byte, *auth.Signer](maxSigners) // It fails only without a size.
	return &Authenticator{
		member:     cfg.Member,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,

		loginService: cfg.Logins,
		signers:      signers,
	}
}

// Authenticate returns the session of the bearer of a token. It reads only the settings that this node has applied.
// Settings are the tokens, roles, issuers and bindings in the log's control topic, and their revision grows with each
// change.
func (au *Authenticator) Authenticate(ctx context.Context, token dsv.Secret) (*Session, error) {
	if err := au.health.CanAuthenticate(); err != nil {
		return nil, err
	}
	return au.sessionOf(ctx, token)
}

// AuthenticateScraper is Authenticate for a request of the metrics. It also works while a full disk keeps this node
// from applying newer settings, since the metrics are what tells an operator of that. So a revoked token can read the
// metrics until there is room.
func (au *Authenticator) AuthenticateScraper(ctx context.Context, token dsv.Secret) (*Session, error) {
	hasOtherCause := func(f *health.Finding) bool { return f.Kind != health.TokensStale }
	if au.health.Has(health.DiskFull) && !slices.ContainsFunc(au.health.All(health.ClosesAuthenticate), hasOtherCause) {
		return au.sessionOf(ctx, token)
	}
	return au.Authenticate(ctx, token)
}

// sessionOf is Authenticate without the check that this node's settings are up to date.
func (au *Authenticator) sessionOf(ctx context.Context, token dsv.Secret) (*Session, error) {
	sum := sha256.Sum256(token.Reveal())
	signer, cached := au.signers.Get(sum)
	if !cached {
		var err error
		signer, err = auth.ParseSigner(au.member.ClusterID, token.Reveal())
		if err != nil {
			return nil, cmp.Or(au.loginService.RefuseEndToEndJWT(ctx, token), err)
		}
	}
	caller, err := au.callerOf(ctx, signer, signer.Chain)
	if err != nil {
		return nil, cmp.Or(au.health.Refusal(health.TokensUnread), err)
	}
	if err := authorizeBearer(caller); err != nil {
		au.loginService.ReportExposedToken(ctx, caller, signer)
		return nil, err
	}
	if !cached {
		au.cacheSigner(sum, signer)
	}
	return &Session{Caller: caller, Signer: signer, Protected: au.partitions.Protected(), db: au.db, partitions: au.partitions}, nil
}

// callerOf authenticates a token chain, or the signer's static token if chain is nil.
func (au *Authenticator) callerOf(ctx context.Context, signer *auth.Signer, chain *auth.Chain) (*auth.Caller, error) {
	if chain != nil {
		return au.loginService.Authenticate(ctx, chain)
	}
	return au.partitions.Tokens().Authenticate(signer, time.Now().UnixMicro())
}

// cacheSigner keeps a signer for a while, because deriving its key takes longer than reading a secret.
func (au *Authenticator) cacheSigner(sum [sha256.Size]byte, signer *auth.Signer) {
	au.signers.Add(sum, signer)
	if !au.purgePending.Swap(true) {
		time.AfterFunc(signerCacheTTL, func() {
			au.purgePending.Store(false) // This comes first, so that a signer added from now on starts a new timer.
			au.signers.Purge()
		})
	}
}
