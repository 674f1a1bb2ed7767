// Package gatewayenv runs package envfile in a gateway, with the rights and the quota of one session.
package gatewayenv

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// Secrets is what Process needs of a [coordinator.Coordinator].
type Secrets interface {
	Read(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, asked []request.Question, how dsv.Consistency) ([]request.Answer, error)
	Write(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error)
	Batch(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error)
	Answered(s *coordinator.Session, ns dsv.Namespace, key string) (request.KeyState, error)
	Turn(ctx context.Context, s *coordinator.Session) (end func(), _ error)
}

// Process is [envfile.Process] for the caller of a session.
func Process(ctx context.Context, secrets Secrets, s *coordinator.Session, req envfile.Request) (dsv.Env, error) {
	g := gateway{secrets, s}
	req.Quota = g
	return envfile.Process(ctx, g, req)
}

// gateway implements the interfaces of package envfile.
type gateway struct {
	secrets Secrets
	session *coordinator.Session
}

func (g gateway) Read(ctx context.Context, ns dsv.Namespace, asked []request.Question, how dsv.Consistency) ([]request.Answer, error) {
	return g.secrets.Read(ctx, g.session, ns, asked, how)
}

func (g gateway) Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error) {
	return g.secrets.Write(ctx, g.session, ns, op, m)
}

func (g gateway) Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error) {
	return g.secrets.Batch(ctx, g.session, ns, ops, m)
}

func (g gateway) Answered(_ context.Context, ns dsv.Namespace, key string) (request.KeyState, error) {
	return g.secrets.Answered(g.session, ns, key)
}

func (g gateway) Caller(context.Context, []dsv.Path) (envfile.Caller, error) { return g, nil }

func (g gateway) Authorize(verbs auth.Verb, p dsv.Path) error {
	return g.session.Authorize(coordinator.OnSecret(verbs, p))
}

func (g gateway) Can(verbs auth.Verb, p dsv.Path) bool {
	return g.session.Can(coordinator.OnSecret(verbs, p))
}

func (g gateway) String() string { return g.session.Caller.String() }

func (g gateway) Turn(ctx context.Context) (func(), error) { return g.secrets.Turn(ctx, g.session) }

func (g gateway) Reserve(bytes int) error { return g.session.Reserve(bytes) }
