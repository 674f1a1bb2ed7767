package client

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
)

// AutoLogin has a client log in with its first call, again after two thirds of each token's life, and whenever a node
// refuses the token. No goroutine runs for that: an idle client logs in with its next call.
type AutoLogin struct {
	JWT JWTSource
	// Binding is ISSUER/NAME, or ISSUER alone. Without a NAME, all bindings that admit the JWT add up.
	Binding string

	// Resume is an earlier login, whose token is used for as long as it lasts. It may be zero.
	Resume dsv.Login
	// LoggedIn, if set, is called with each new login, so that a program can save it for Resume.
	LoggedIn func(dsv.Login)
}

// Request returns the request that logs in with a JWT.
func (l *AutoLogin) Request(jwt dsv.Secret) dsv.LoginRequest {
	issuer, binding, _ := strings.Cut(l.Binding, "/")
	return dsv.LoginRequest{Issuer: issuer, Binding: binding, JWT: jwt}
}

const (
	// loginRest is how long a failed login stands for all calls, so that a busy program does not flood its issuer.
	loginRest = time.Second
	// renewalRest is the longest pause after a failed login while the old token still works.
	renewalRest = 30 * time.Second
)

// loginSource gets tokens by logging in. One login runs at a time.
type loginSource struct {
	cfg   AutoLogin
	login func(context.Context, dsv.LoginRequest) (dsv.Login, error)
	lease atomic.Pointer[lease]

	turn     chan struct{} // a lock that a context can give up waiting for; it guards the rest
	failure  error
	failedAt time.Time
}

// lease is a token with its times by this machine's clock.
type lease struct {
	token        string
	renewAt, end time.Time
}

func newLease(l dsv.Login, end time.Time) *lease {
	life := time.Duration(l.TTL) * time.Second
	return &lease{token: string(l.Token.Reveal()), renewAt: end.Add(-life / 3), end: end}
}

func newLoginSource(cfg AutoLogin, login func(context.Context, dsv.LoginRequest) (dsv.Login, error)) *loginSource {
	s := &loginSource{cfg: cfg, login: login, turn: make(chan struct{}, 1)}
	s.lease.Store(newLease(cfg.Resume, cfg.Resume.Expires.Time))
	return s
}

func (s *loginSource) get(ctx context.Context) (string, error) {
	held := s.lease.Load()
	if !time.Now().Before(held.renewAt) && time.Now().Before(held.end) {
		s.renew(ctx, held)
		held = s.lease.Load()
	}
	if time.Now().Before(held.end) {
		return held.token, nil
	}
	return s.replace(ctx, held.token)
}

func (s *loginSource) accepted(string) {}

func (s *loginSource) held() string { return s.lease.Load().token }

// renew logs in ahead of time, unless another call is doing so. After a failure the old token stays in use.
func (s *loginSource) renew(ctx context.Context, held *lease) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	default:
		return
	}
	if s.lease.Load() != held {
		return
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/3) // The call itself needs the rest.
	defer cancel()
	if s.logIn(ctx) != nil {
		rest := min(renewalRest, max(loginRest, time.Until(held.end)/4))
		s.lease.Store(&lease{token: held.token, renewAt: time.Now().Add(rest), end: held.end})
	}
}

func (s *loginSource) replace(ctx context.Context, refused string) (string, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return "", &dsv.Error{
			Kind: dsv.KindUnavailable, Code: CodeUnreachable, Op: "login", Detail: "did not end in time", Err: ctx.Err(),
		}
	}
	if held := s.lease.Load(); held.token != refused {
		return held.token, nil
	}
	if time.Since(s.failedAt) >= loginRest {
		s.failure = s.logIn(ctx)
		if s.failure == nil {
			return s.lease.Load().token, nil
		}
		if ctx.Err() == nil { // The end of one call says nothing about the others.
			s.failedAt = time.Now()
		}
	}
	own := *dsv.AsError(s.failure) // Callers add to their errors.
	return "", &own
}

// logIn stores a new lease. The caller has the turn.
func (s *loginSource) logIn(ctx context.Context) error {
	jwt, err := s.cfg.JWT.Fetch(ctx)
	if err != nil {
		return err
	}
	defer jwt.Wipe()
	began := time.Now()
	login, err := s.login(ctx, s.cfg.Request(jwt))
	if err != nil {
		return err
	}
	s.lease.Store(newLease(login, began.Add(time.Duration(login.TTL)*time.Second)))
	if s.cfg.LoggedIn != nil {
		s.cfg.LoggedIn(login)
	}
	return nil
}
