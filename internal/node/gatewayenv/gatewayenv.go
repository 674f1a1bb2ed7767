// Package gatewayenv renders and applies .env files on a gateway. Package envfile does the work, and knows nothing of
// sessions. [Process] binds it to one session, so that every read and write has that caller's rights and quota.
package gatewayenv

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Secrets is what Process needs of [gateway.Secrets].
type Secrets interface {
	Read(ctx context.Context, s *gateway.Session, ns dsv.Namespace, asked []request.ReadQuery, consistency dsv.Consistency) ([]request.ReadResult, error)
	Inheritance(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.ReadOptions) (dsv.Inheritance, error)
	Write(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error)
	Batch(ctx context.Context, s *gateway.Session, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error)
	IdempotencyKeyState(s *gateway.Session, ns dsv.Namespace, key string) (request.KeyState, error)
	RefusesUnsafeReads(ns dsv.Namespace) bool
	AcquireCPU(ctx context.Context, s *gateway.Session) (end func(), _ error)
}

// Process is [envfile.Process] for the caller of a session.
func Process(ctx context.Context, secrets Secrets, s *gateway.Session, req envfile.Request) (dsv.Env, error) {
	c := sessionAdapter{secrets, s}
	req.Quota = c
	req.RendersUnsafe = !secrets.RefusesUnsafeReads(req.Namespace)
	return envfile.Process(ctx, c, req)
}

// sessionAdapter implements the interfaces of package envfile for one session.
type sessionAdapter struct {
	secrets Secrets
	session *gateway.Session
}

func (c sessionAdapter) Read(ctx context.Context, ns dsv.Namespace, queries []request.ReadQuery, consistency dsv.Consistency) ([]request.ReadResult, error) {
	return c.secrets.Read(ctx, c.session, ns, queries, consistency)
}

// Inheritance asks no holder, since it follows a Read of the namespace, which has made this node's state fresh enough.
func (c sessionAdapter) Inheritance(ctx context.Context, ns dsv.Namespace, _ dsv.Consistency) (dsv.Inheritance, error) {
	return c.secrets.Inheritance(ctx, c.session, ns, dsv.ReadOptions{Consistency: dsv.Local})
}

func (c sessionAdapter) Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error) {
	return c.secrets.Write(ctx, c.session, ns, op, m)
}

func (c sessionAdapter) Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error) {
	return c.secrets.Batch(ctx, c.session, ns, ops, m)
}

func (c sessionAdapter) Answered(_ context.Context, ns dsv.Namespace, key string) (request.KeyState, error) {
	return c.secrets.IdempotencyKeyState(c.session, ns, key)
}

func (c sessionAdapter) Caller(context.Context, []dsv.Path) (envfile.Caller, error) { return c, nil }

func (c sessionAdapter) Authorize(verbs auth.Verb, p dsv.Path) error {
	return c.session.Authorize(gateway.OnSecret(verbs, p))
}

func (c sessionAdapter) Can(verbs auth.Verb, p dsv.Path) bool {
	return c.session.Can(gateway.OnSecret(verbs, p))
}

func (c sessionAdapter) String() string { return c.session.Caller.String() }

func (c sessionAdapter) Turn(ctx context.Context) (func(), error) {
	return c.secrets.AcquireCPU(ctx, c.session)
}

func (c sessionAdapter) Reserve(bytes int) error { return c.session.Charge(bytes) }
