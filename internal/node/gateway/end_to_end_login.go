package gateway

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// EndToEndLogin serves the steps of an end-to-end login. A step that completes the login or fails is noted in the
// request's audit record.
type EndToEndLogin struct {
	server *EndToEnd
	steps  login.EndToEnd
}

// Login returns the login steps for an end-to-end client that has no token yet.
func (e *EndToEnd) Login(d *EndToEndRequest, address string) (EndToEndLogin, error) {
	conf := e.partitions.Config()
	d.ConfigSum = conf.Sum
	return EndToEndLogin{e, e.loginService.EndToEnd(d.Key, address)}, cmp.Or(e.health.CanAuthenticate(), conf.Level.CheckWritable())
}

// Keys is [login.EndToEnd.Keys].
func (l EndToEndLogin) Keys(ctx context.Context, q e2e.Login) ([][]byte, error) {
	keys, err := l.steps.Keys(ctx, q)
	return keys, l.auditFailure(ctx, dsv.Login{}, err)
}

// Terms is [login.EndToEnd.Terms].
func (l EndToEndLogin) Terms(ctx context.Context, q e2e.Login) (e2e.LoginTerms, error) {
	terms, err := l.steps.Terms(ctx, q)
	return terms, l.auditFailure(ctx, terms.Login, err)
}

// Endorse is [login.EndToEnd.Endorse].
func (l EndToEndLogin) Endorse(ctx context.Context, q e2e.Login) ([]byte, error) {
	signature, described, err := l.steps.Endorse(ctx, q)
	if err != nil {
		return nil, l.auditFailure(ctx, described.Login, err)
	}
	auditLogin(ctx, "jwt", described.Login, nil, described.Groups...)
	return signature, nil
}

// auditFailure notes the error of a step in the audit record, and returns the error for the client. It returns nil for
// nil.
func (l EndToEndLogin) auditFailure(ctx context.Context, known dsv.Login, err error) error {
	if err == nil {
		return nil
	}
	auditLogin(ctx, "jwt", known, err)
	return cmp.Or(l.server.health.Refusal(health.TokensUnread), err)
}
