package api

import (
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// maxHeaders bounds the header names of a request with a token, as Apache httpd does.
const maxHeaders = 100

// serve answers one request to an endpoint.
func (s *Server) serve(e *endpoint, w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	c := &Call{W: w, R: r, ID: requestID(r), Route: &e.Route, server: s, protocol: e.protocol}
	defer func() {
		if recover() != nil { // The panic's value is not logged, as it might hold a secret.
			s.cfg.Log.Error("handler panicked", "request_id", c.ID, "route", e.Pattern, "stack", string(debug.Stack()))
			c.fail(dsv.E(dsv.KindInternal, dsv.CodeInternal, ""))
		}
		s.finishRequest(c, time.Since(start))
	}()
	if s.draining.Load() {
		w.Header().Set("Connection", "close")
	}
	if err := c.run(); err != nil {
		c.fail(err)
	}
}

// finishRequest writes the audit record, span, metric and debug log line of a request. It runs for every request that
// has a route, whatever the outcome.
func (s *Server) finishRequest(c *Call, took time.Duration) {
	c.finishAudit()
	c.endSpan()
	route := c.Route
	s.duration.WithLabelValues(route.Pattern, route.Method, strconv.Itoa(c.status)).Observe(took.Seconds())
	if s.cfg.Log.Enabled(c.R.Context(), slog.LevelDebug) {
		s.cfg.Log.Debug("request",
			"request_id", c.ID, "method", route.Method, "route", route.Pattern, "status", c.status, "took", took)
	}
}

// run takes the request through the steps of the pipeline to its handler, which the protocol's table names. For a
// native POST of a secret that is v1's call.write, and for a GET its call.get.
func (c *Call) run() (err error) {
	if c.Route.Guard == Public {
		return c.Route.Handle(c)
	}
	c.beginSpan()
	if err := c.CheckSeal(); err != nil {
		return err
	}
	c.beginAudit()
	c.renewDeadline()
	defer func() { c.cancel() }()
	c.memory.quotas = &c.server.quotas
	defer c.memory.release()

	if c.Route.Guard == Signed {
		if err := c.resolve(); err != nil {
			return err
		}
	}
	// A signed request counts as unauthenticated throughout, since only the gateway can verify it. The guard is
	// tested again, because resolve may have replaced the route.
	if c.Route.Guard != Signed {
		if err := c.Authenticate(); err != nil {
			return err
		}
		caller := c.Session.Caller.Account
		c.memory.caller = caller
		requests, total := c.server.quotas.requests(c.Route)
		if !requests.Take(caller, 1, total) {
			if c.R.ContentLength > smallBody && !c.awaitsContinue() {
				c.drainBody()
			}
			return errTooManyRequests
		}
		defer requests.Release(caller, 1)
		if conn, ok := connOf(c.R); ok {
			conn.beginAuthenticated()
			defer conn.endAuthenticated()
		}
		if err := c.resolve(); err != nil {
			return err
		}
	}

	c.Path, err = c.protocol.ParsePath(c)
	if err != nil {
		return err
	}
	if err := c.authorize(); err != nil {
		return err
	}
	return c.Route.Handle(c)
}

// resolve lets a [Resolver] replace the route.
func (c *Call) resolve() error {
	resolver, ok := c.protocol.(Resolver)
	if !ok {
		return nil
	}
	route, err := resolver.Resolve(c)
	if err == nil {
		c.Route = route
	}
	return err
}

// CheckSeal fails if the node is sealed, and sets Gateway otherwise. The pipeline calls it before the handler.
// A handler that outlives one deadline calls it again.
func (c *Call) CheckSeal() error {
	gw, reason := c.server.cfg.State()
	if gw == nil {
		return &dsv.Error{
			Kind:       dsv.KindUnavailable,
			Code:       dsv.CodeSealed,
			Detail:     "the node is sealed: " + reason,
			RetryAfter: time.Second,
		}
	}
	c.Gateway = gw
	return nil
}

// Authenticate sets Session from the request's token. The pipeline calls it before the handler. A handler
// that has waited calls it again, because the token may have expired or been revoked meanwhile.
func (c *Call) Authenticate() (err error) {
	token, sent := c.protocol.Token(c.R.Header)
	switch {
	case sent && len(c.R.Header) > maxHeaders: // Refused here, it is throttled as unauthenticated.
		return TooLarge("the head of the request", maxHeaders, "headers")
	case token == "":
		return errNoToken
	}
	if c.Session, err = c.sessionOf(token); err != nil {
		return err
	}
	c.Session.ChargeMemory = c.ChargeMemory
	c.Session.Recorder = c.recorder
	c.Session.Span = c.span
	c.recorder.Annotate(audit.Entry{Caller: audit.CallerOf(c.Session.Caller)})
	return nil
}

// sessionOf authenticates a request's credential: a token, or on an end-to-end connection the name of one.
func (c *Call) sessionOf(credential string) (*gateway.Session, error) {
	if key := e2e.PeerKey(c.R.TLS); key != nil {
		return c.sessionOfEndToEnd(credential, key)
	}
	return c.sessionOfBearer(credential)
}

// sessionOfBearer authenticates the token of an ordinary client.
func (c *Call) sessionOfBearer(token string) (*gateway.Session, error) {
	secret := dsv.SecretOf([]byte(token))
	defer secret.Wipe()
	authenticate := c.Gateway.Auth.Authenticate
	if c.Route.Scraped {
		authenticate = c.Gateway.Auth.AuthenticateScraper
	}
	session, err := authenticate(c.ctx, secret)
	if err == nil {
		return session, nil
	}
	c.auditRefusedCaller(secret, err)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		return nil, gateway.Unauthenticated(c.Gateway.Auth.ExplainRefusal(secret))
	}
	return nil, err
}

// authorize checks the caller's rights for the route. It depends only on the path, the query and the headers.
func (c *Call) authorize() error {
	verbs := c.Route.Verbs
	if c.Route.VerbsFor != nil {
		verbs = c.Route.VerbsFor(c)
	}
	switch c.Route.Guard {
	case Authenticated, Signed:
		return nil
	case Observe:
		return c.Session.Authorize(gateway.OnCluster())
	case Namespace:
		return c.Session.Authorize(gateway.AnyOnNamespace(verbs, c.Path.NS))
	case Secret:
		return c.Session.Authorize(gateway.OnSecret(verbs, c.Path))
	}
	return auth.ErrDenied
}
