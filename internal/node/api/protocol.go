package api

import (
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Protocol is one wire format on the API port. It parses requests and formats responses for the pipeline, and makes no
// access decisions. Its methods are called concurrently.
type Protocol interface {
	// Routes returns the protocol's table. Protocols may share a prefix, but not a route.
	Routes() []Route

	// Token returns the token in a request's headers. sent reports whether the request has exactly one
	// credential. If that credential is malformed, the token is empty.
	Token(h http.Header) (token string, sent bool)

	// ParsePath returns the namespace and the key that a request names. The guard Namespace needs the first, and the
	// guard Secret both. ParsePath is called after authentication, and must not read the body.
	ParsePath(c *Call) (dsv.Path, error)

	// WriteError answers with e, through [Call.Send]. e is safe to show to the caller. For a request that matches no
	// route, c.Route is nil.
	WriteError(c *Call, e *dsv.Error)
}

// Matcher is a Protocol that finds its routes by itself, because patterns cannot describe its paths.
// Its patterns only name the routes, so [Call.Param] finds nothing in them.
type Matcher interface {
	Protocol

	// Match returns the method and the pattern of the request's route, or false to leave the request to the other
	// protocols. reserved is true if one of those protocols has a route that begins with the same two segments.
	Match(r *http.Request, reserved bool) (method, pattern string, ok bool)
}

// Resolver is a Protocol whose routes also depend on what the cluster stores.
type Resolver interface {
	// Resolve returns the route that serves a request, which may be c.Route itself. It is called after authentication,
	// and before ParsePath. For the guard Signed it is first called without a session. If it then returns a route with
	// another guard, it is called again after authentication.
	Resolve(c *Call) (*Route, error)
}

// BearerToken is [Protocol.Token] for the header Authorization.
func BearerToken(h http.Header) (token string, sent bool) {
	values := h["Authorization"]
	if len(values) != 1 {
		return "", false
	}
	scheme, token, _ := strings.Cut(values[0], " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", true
	}
	return token, true
}

// Route is one row of a protocol's table.
type Route struct {
	Method  string
	Pattern string // with {name} for a path element; also the label "route" of the metrics
	Guard   Guard
	Verbs   auth.Verb // the verbs that the guards Namespace and Secret require

	// VerbsFor, if set, replaces Verbs where they depend on the request. It must not read the body.
	VerbsFor func(*Call) auth.Verb

	Write    bool // the route may change something, so a timeout leaves the outcome unknown
	LongPoll bool // its requests are idle most of the time, and have a quota of their own
	Scraped  bool // it serves the metrics, also while a full disk keeps the node from applying a change of tokens

	// Handle either writes a response and returns nil, or returns the error to send.
	Handle func(*Call) error
}

// Guard says who may call a route.
type Guard uint8

// The guards.
const (
	Closed        Guard = iota // nobody
	Public                     // anybody, also on a sealed node
	Authenticated              // any valid token; the gateway authorizes the rest
	Observe                    // tokens with the verb observe
	Signed                     // anybody, without a token; the gateway verifies an admin's signature or a login
	Namespace                  // tokens with one of the route's verbs on some key of the named namespace
	Secret                     // tokens with all of the route's verbs on the named secret
)
