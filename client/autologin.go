package client

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
)

// AutoLogin makes a client log in on its first call, again after two thirds of each token's lifetime, and whenever a
// node refuses the token. There is no background goroutine: an idle client logs in on its next call.
type AutoLogin struct {
	JWT JWTSource
	// Binding is ISSUER/NAME, or ISSUER alone. Without a NAME, the token gets the roles of all bindings that admit the
	// JWT.
	Binding string

	// Resume is an earlier login, whose token is used as long as it is valid. It may be zero.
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
	// loginRetryInterval is how long all calls get the error of a failed login without a new attempt, so that a busy
	// program does not flood its issuer.
	loginRetryInterval = time.Second
	// maxRenewalBackoff is the longest wait after a failed renewal while the old token still works.
	maxRenewalBackoff = 30 * time.Second
)

// loginSource gets tokens by logging in. One login runs at a time.
type loginSource struct {
	cfg   AutoLogin
	login func(context.Context, dsv.LoginRequest) (dsv.Login, error)
	lease atomic.Pointer[lease]

	lock     chan struct{} // guards the fields below; unlike a mutex, waiting for it can be canceled
	failure  error
	failedAt time.Time
}

// lease is a token with the times, by this machine's clock, at which it is due for renewal and expires.
type lease struct {
	token           string
	renewAt, expiry time.Time
}

func newLease(l dsv.Login, expiry time.Time) *lease {
	ttl := time.Duration(l.TTL) * time.Second
	return &lease{token: string(l.Token.Reveal()), renewAt: expiry.Add(-ttl / 3), expiry: expiry}
}

func newLoginSource(cfg AutoLogin, login func(context.Context, dsv.LoginRequest) (dsv.Login, error)) *loginSource {
	s := &loginSource{cfg: cfg, login: login, lock: make(chan struct{}, 1)}
	s.lease.Store(newLease(cfg.Resume, cfg.Resume.Expires.Time))
	return s
}

func (s *loginSource) get(ctx context.Context) (string, error) {
	current := s.lease.Load()
	if !time.Now().Before(current.renewAt) && time.Now().Before(current.expiry) {
		s.renew(ctx, current)
		current = s.lease.Load()
	}
	if time.Now().Before(current.expiry) {
		return current.token, nil
	}
	return s.replace(ctx, current.token)
}

func (s *loginSource) noteAccepted(string) {}

func (s *loginSource) peek() string { return s.lease.Load().token }

// renew logs in before the token expires, unless another call is doing so. After a failure the old token stays in use.
func (s *loginSource) renew(ctx context.Context, current *lease) {
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	default:
		return
	}
	if s.lease.Load() != current {
		return
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/3) // The call itself needs the remaining time.
	defer cancel()
	if s.logIn(ctx) != nil {
		backoff := min(maxRenewalBackoff, max(loginRetryInterval, time.Until(current.expiry)/4))
		s.lease.Store(&lease{token: current.token, renewAt: time.Now().Add(backoff), expiry: current.expiry})
	}
}

func (s *loginSource) replace(ctx context.Context, refused string) (string, error) {
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return "", &dsv.Error{
			Kind: dsv.KindUnavailable, Code: CodeUnreachable, Op: "login", Detail: "did not end in time", Err: ctx.Err(),
		}
	}
	if current := s.lease.Load(); current.token != refused {
		return current.token, nil
	}
	if time.Since(s.failedAt) >= loginRetryInterval {
		s.failure = s.logIn(ctx)
		if s.failure == nil {
			return s.lease.Load().token, nil
		}
		if ctx.Err() == nil { // A call that was canceled or timed out must not make the others fail.
			s.failedAt = time.Now()
		}
	}
	errCopy := *dsv.AsError(s.failure) // Callers modify the errors that they get.
	return "", &errCopy
}

// logIn logs in and stores the new lease. The caller holds s.lock.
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
