package coordinator

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/server/login"
)

var (
	errLoginLevel = dsv.E(dsv.KindInvalid, dsv.CodeInvalid,
		"logins and child tokens need level 4: upgrade all nodes, then run dsvctl log upgrade")
	errAppRole = dsv.LoginRefused(dsv.Fault{
		Code:   dsv.ReasonCredentials,
		Detail: "role_id and secret_id are not the two halves of a valid token dsv.ROLE_ID.SECRET_ID",
	})
	errStaticToken = dsv.Invalid("token",
		"does not come from a login, so it cannot revoke itself: an administrator ends it with dsvctl token revoke")
)

// Login exchanges a JWT for a pass, which the caller wipes. A refusal is a [dsv.LoginRefused]. With an error, the
// result still names issuer, binding and caller, as far as they are known.
func (c *Coordinator) Login(ctx context.Context, q dsv.LoginRequest) (l dsv.Login, err error) {
	defer func() { describeLogin(ctx, "jwt", l, err) }()
	if err := cmp.Or(c.rep.Health().CanAuthenticate(), c.checkLoginLevel()); err != nil {
		return dsv.Login{}, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	l, err = c.cfg.Logins.Login(ctx, q)
	if err != nil {
		return l, cmp.Or(c.rep.Health().Refusal(health.TokensUnread), err)
	}
	return l, nil
}

// LoginAppRole returns a child of the static token dsv.ROLE_ID.SECRET_ID. Wrong guesses lock nobody out.
func (c *Coordinator) LoginAppRole(ctx context.Context, roleID string, secretID dsv.Secret) (l dsv.Login, err error) {
	defer func() { describeLogin(ctx, "approle", l, err) }()
	token, err := auth.JoinAppRole(strings.TrimSpace(roleID), secretID)
	if err != nil {
		return dsv.Login{}, errAppRole
	}
	defer token.Wipe()
	s, err := c.Authenticate(ctx, token)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		return dsv.Login{}, errAppRole
	}
	if err != nil {
		return dsv.Login{}, err
	}
	return c.CreateChild(ctx, s, 0)
}

// CreateChild returns a new token with the caller's identity and rights, which the caller wipes. It lasts for life,
// or an hour if that is 0, but never longer than 24 hours or its parent.
func (c *Coordinator) CreateChild(_ context.Context, s *Session, life time.Duration) (dsv.Login, error) {
	s.Trail.Describe(audit.Entry{Operation: dsv.AuditLogin, Detail: "child token"})
	if life < 0 {
		return dsv.Login{}, dsv.Invalid("ttl", "is negative")
	}
	if err := cmp.Or(c.checkLoginLevel(), c.rep.CheckIsolation()); err != nil {
		return dsv.Login{}, err
	}
	end := time.Now().Add(min(cmp.Or(life, auth.DefaultTTL), auth.MaxTTL)).UnixMicro()
	if s.Caller.ExpiresMicros != 0 {
		end = min(end, s.Caller.ExpiresMicros)
	}
	token, accessor, err := c.cfg.Logins.Child(s.Signer, end)
	if err != nil {
		return dsv.Login{}, err
	}
	l := s.Describe()
	l.Token = token
	l.Accessor = accessor.String()
	l.Expires, l.TTL = login.Lifetime(end)
	return l, nil
}

// RevokeSelf ends the session's pass or child, and all its children. Other logins of the same caller go on.
func (c *Coordinator) RevokeSelf(ctx context.Context, s *Session) error {
	if s.Signer.Chain == nil {
		return errStaticToken
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	return c.cfg.Logins.Revoke(ctx, s.Signer)
}

func (c *Coordinator) checkLoginLevel() error {
	if c.rep.Config().Level < auth.PolicyLevel {
		return errLoginLevel
	}
	return nil
}

// Describe returns the session's token without its text. This also answers a renewal, which extends nothing.
func (s *Session) Describe() dsv.Login {
	id := s.Caller.Describe()
	l := dsv.Login{
		Accessor: s.Signer.ID,
		Caller:   s.Caller.ID,
		Name:     s.Caller.Name,
		Role:     id.Role,
		Roles:    id.Roles,
		Issuer:   s.Caller.Issuer,
		Binding:  id.Binding,
		Bindings: id.Bindings,
	}
	if s.Signer.Chain != nil {
		l.Accessor = s.Signer.Chain.Accessor().String()
	}
	l.Expires, l.TTL = login.Lifetime(s.Caller.ExpiresMicros)
	return l
}
