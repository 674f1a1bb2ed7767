package api

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// Logins is the part of [Coordinator] that makes and ends short-lived tokens. A login route has the guard Signed,
// since its credential is in the body.
type Logins interface {
	Login(ctx context.Context, q dsv.LoginRequest) (dsv.Login, error)
	LoginAppRole(ctx context.Context, roleID string, secretID dsv.Secret, life auth.Lifetime) (dsv.Login, error)
	CreateChild(ctx context.Context, s *coordinator.Session, q dsv.ChildRequest) (dsv.Login, error)
	CreateChildFor(ctx context.Context, s *coordinator.Session, q coordinator.ChildSpec) (dsv.Login, error)
	RenewToken(ctx context.Context, s *coordinator.Session, text dsv.Secret, increment time.Duration) (coordinator.Bearer, error)
	LookupToken(ctx context.Context, s *coordinator.Session, ref dsv.TokenRef) (coordinator.Bearer, error)
	RevokeToken(ctx context.Context, s *coordinator.Session, ref dsv.TokenRef) error
	RevokeSelf(ctx context.Context, s *coordinator.Session) error
}

// LoggedIn records that a login has succeeded, so that its connection is not throttled like a stranger's.
func (c *Call) LoggedIn() {
	if conn, ok := connOf(c.R); ok {
		conn.authenticated.Store(true)
	}
}
