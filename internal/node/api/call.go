package api

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/tracing"
)

// Call is one request on its way through the pipeline. It is valid until its handler returns, and is not
// safe for concurrent use. Protocols read its fields and do not change them.
type Call struct {
	W     http.ResponseWriter // for headers; the status goes through Send, SendEmpty or BeginChunk
	R     *http.Request       // the body is read through ReadBody
	ID    string              // the request's id, for responses and logs
	Route *Route

	Gateway *Gateway         // nil with the guard Public
	Session *gateway.Session // nil with the guards Public and Signed
	Path    dsv.Path         // the result of Protocol.ParsePath

	server   *Server
	protocol Protocol
	ctx      context.Context
	cancel   context.CancelFunc
	memory   memoryAccount
	recorder *audit.Recorder          // nil with the guard Public
	span     *tracing.Span            // nil unless the request is traced
	endToEnd *gateway.EndToEndRequest // nil unless an end-to-end client has named its token
	status   int                      // 0 until the response has begun
}

// Context returns the context for calls to the gateway. ReadBody and EndChunk replace it with one that has a new
// deadline, so do not keep it. It is nil if Gateway is nil.
func (c *Call) Context() context.Context { return c.ctx }

// MaxValue returns the size of the largest value that the node accepts, in bytes.
func (c *Call) MaxValue() int { return c.server.cfg.MaxValue }

// Param returns an element of the path by its name in the route's pattern, decoded once.
func (c *Call) Param(name string) string {
	s := chi.URLParam(c.R, name)
	if c.R.URL.RawPath != "" { // chi has matched the escaped path.
		s, _ = url.PathUnescape(s) // net/http has refused a path that cannot be decoded.
	}
	return s
}

// Header returns the request header with the given canonical name, or "". Repeated headers are joined with commas, so
// that the result fails to parse as a name, version, offset or time.
func (c *Call) Header(name string) string { return strings.Join(c.R.Header[name], ", ") }

// SetCode sets the error code of a failed request whose handler writes the response itself.
func (c *Call) SetCode(code dsv.Code) { c.W.Header()["Dsv-Code"] = []string{string(code)} }

// IsFirstOnConnection reports whether the request is the first on its connection.
func (c *Call) IsFirstOnConnection() bool {
	conn, ok := connOf(c.R)
	return ok && conn.inFirstRequest.Load()
}

// SetConnectionValue stores a small value for later requests on the same connection. Those may come from other callers.
func (c *Call) SetConnectionValue(value any) {
	if conn, ok := connOf(c.R); ok {
		conn.value.Store(&value)
	}
}

// ConnectionValue returns the value that SetConnectionValue has stored, or nil.
func (c *Call) ConnectionValue() any {
	if conn, ok := connOf(c.R); ok && conn.value.Load() != nil {
		return *conn.value.Load()
	}
	return nil
}

// renewDeadline restarts the request's timeout.
func (c *Call) renewDeadline() {
	if c.cancel != nil {
		c.cancel()
	}
	c.ctx, c.cancel = context.WithTimeout(tracing.NewContext(c.R.Context(), c.span), c.server.cfg.RequestTimeout)
}

const (
	idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	maxIDLength  = 64
)

// requestID returns the caller's X-Request-ID if it is well-formed, and a random id otherwise.
func requestID(r *http.Request) string {
	given := r.Header["X-Request-Id"]
	if len(given) == 1 && wellFormedID(given[0]) {
		return given[0]
	}
	var b [10]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

func wellFormedID(id string) bool {
	return id != "" && len(id) <= maxIDLength && strings.Trim(id, idCharacters) == ""
}
