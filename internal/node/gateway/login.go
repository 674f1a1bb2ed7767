package gateway

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

var (
	errAppRole = dsv.LoginRefused(dsv.Fault{
		Code:   dsv.ReasonCredentials,
		Detail: "role_id and secret_id are not the two halves of a valid token dsv.ROLE_ID.SECRET_ID",
	})
	errStaticToken = dsv.Invalid("token",
		"does not come from a login, so it cannot revoke itself: an administrator can revoke it with dsvctl token revoke")
)

// Logins issues, describes, renews and revokes short-lived tokens: those of logins, and children of other tokens.
type Logins struct {
	member     replica.Member
	health     *health.Monitor
	partitions *replica.Partitions
	freshness  *replica.Freshness

	authn        *Authenticator
	loginService *login.Service
	timeout      time.Duration // of one request
}

func newLogins(cfg Config, authn *Authenticator) *Logins {
	return &Logins{
		member:     cfg.Member,
		health:     cfg.Health,
		partitions: cfg.Partitions,
		freshness:  cfg.Freshness,

		authn:        authn,
		loginService: cfg.Logins,
		timeout:      cfg.Timeout,
	}
}

// Login exchanges a JWT for a pass, which the caller wipes. A refusal is a [dsv.LoginRefused]. With an error, the
// result still names issuer, binding and caller, as far as they are known.
func (lg *Logins) Login(ctx context.Context, q dsv.LoginRequest) (_ dsv.Login, err error) {
	var l login.Result
	defer func() { auditLogin(ctx, "jwt", l.Login, err, l.Groups...) }()
	if err := cmp.Or(lg.health.CanAuthenticate(), lg.partitions.Config().Level.CheckWritable()); err != nil {
		return dsv.Login{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, lg.timeout)
	defer cancel()
	l, err = lg.loginService.Login(ctx, q)
	if err != nil {
		return l.Login, cmp.Or(lg.health.Refusal(health.TokensUnread), err)
	}
	return l.Login, nil
}

// LoginAppRole returns a child of the static token dsv.ROLE_ID.SECRET_ID. Wrong guesses lock nobody out.
func (lg *Logins) LoginAppRole(ctx context.Context, roleID string, secretID dsv.Secret, lifetime auth.Lifetime) (l dsv.Login, err error) {
	defer func() { auditLogin(ctx, "approle", l, err) }()
	token, err := auth.JoinAppRole(strings.TrimSpace(roleID), secretID)
	if err != nil {
		return dsv.Login{}, errAppRole
	}
	defer token.Wipe()
	s, err := lg.authn.Authenticate(ctx, token)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		return dsv.Login{}, errAppRole
	}
	if err != nil {
		return dsv.Login{}, err
	}
	return lg.CreateChildFromSpec(ctx, s, ChildSpec{Lifetime: lifetime})
}

// RevokeSelf revokes the session's pass or child, and all its children. Other logins of the same caller stay valid.
func (lg *Logins) RevokeSelf(ctx context.Context, s *Session) error {
	if s.Signer.Chain == nil {
		return errStaticToken
	}
	ctx, cancel := context.WithTimeout(ctx, lg.timeout)
	defer cancel()
	return lg.loginService.Revoke(ctx, s.Signer, s.Signer.Chain)
}

// Describe returns the session's token without its text.
func (s *Session) Describe() dsv.Login { return s.Bearer().Describe() }

// Identity returns what callers see of themselves. The protected prefixes tell them what their lists leave out.
func (s *Session) Identity() dsv.Identity {
	id := s.Bearer().Identity()
	id.Protected = s.Protected
	return id
}

// Bearer returns the bearer of the session's token.
func (s *Session) Bearer() Bearer { return bearerOf(s.Caller, s.Signer, s.Signer.Chain) }

// Bearer is the caller of one token. Unlike a [Session], it cannot act for that caller.
type Bearer struct {
	Caller   *auth.Caller
	Accessor string
	Chain    *auth.Chain // nil for a static token
}

// bearerOf returns the bearer of a token chain, or of the signer's static token if chain is nil.
func bearerOf(caller *auth.Caller, signer *auth.Signer, chain *auth.Chain) Bearer {
	if chain == nil {
		return Bearer{caller, signer.ID, nil}
	}
	if caller.EndToEnd {
		return Bearer{caller, chain.AccessorText(), chain}
	}
	return Bearer{caller, chain.CheckedAccessorText(), chain}
}

// Identity returns the caller with its rights and the token's accessor.
func (b Bearer) Identity() dsv.Identity {
	id := b.Caller.Describe()
	id.Accessor = b.Accessor
	return id
}

// Describe returns the token without its text.
func (b Bearer) Describe() dsv.Login {
	id := b.Caller.Describe()
	l := dsv.Login{
		Accessor: b.Accessor,
		Caller:   b.Caller.ID,
		Name:     b.Caller.Name,
		Role:     id.Role,
		Roles:    id.Roles,
		Issuer:   b.Caller.Issuer,
		Binding:  id.Binding,
		Bindings: id.Bindings,
	}
	l.Expires, l.TTL = login.ExpiryAndTTL(b.Caller.ExpiresMicros)
	return l
}
