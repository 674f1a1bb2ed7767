package api

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Send writes a response with a body. It always returns nil, so that a handler can return its result: if the connection
// is broken, there is nobody to report an error to.
func (c *Call) Send(status int, contentType string, body []byte) error {
	h := c.beginResponse(status)
	h.Set("Content-Type", contentType)
	h["Content-Length"] = []string{strconv.Itoa(len(body))}
	c.W.WriteHeader(status)
	_, _ = c.W.Write(body)
	return nil
}

// SendEmpty is Send without a body.
func (c *Call) SendEmpty(status int) error {
	c.beginResponse(status)
	c.W.WriteHeader(status)
	return nil
}

// BeginChunk prepares W for the next part of a streamed response with status 200, and gives the client the full time to
// read that part. An error that the handler returns afterwards only ends the stream.
func (c *Call) BeginChunk(contentType string) {
	h := c.beginResponse(http.StatusOK)
	h.Set("Content-Type", contentType)
	h.Set("X-Accel-Buffering", "no") // Otherwise nginx holds the stream back until its buffer is full.
	_ = http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(writeTimeout))
}

// EndChunk sends what was written since BeginChunk, releases the memory that the request holds, and renews
// its deadline. It returns false if the stream must end, because the client is gone or the node is stopping.
func (c *Call) EndChunk() (more bool) {
	c.memory.release()
	if http.NewResponseController(c.W).Flush() != nil || c.server.draining.Load() {
		return false
	}
	c.renewDeadline()
	return true
}

// beginResponse records the status, and sets the headers that every response has.
func (c *Call) beginResponse(status int) http.Header {
	c.status = status
	h := c.W.Header()
	h.Set("Cache-Control", "no-store")
	if h["Dsv-Code"] == nil { // An error has set its own code.
		h.Set("Dsv-Code", "ok") // This header lets clients distinguish a node's response from a proxy's login page.
	}
	h["X-Request-Id"] = []string{c.ID}
	c.setEndToEndHeaders(h)
	return h
}

// fail logs err if it is internal, and sends it to the client unless the response has already begun.
func (c *Call) fail(err error) {
	e := publicError(err, c.Route.Write)
	if e.Kind == dsv.KindInternal {
		c.server.cfg.Log.Error("request failed",
			"request_id", c.ID, "method", c.Route.Method, "route", c.Route.Pattern, "error", err)
	}
	if c.status == 0 {
		c.writeError(e)
	}
}

// writeError sets the headers that errors have in every protocol, and has the protocol write the rest.
func (c *Call) writeError(e *dsv.Error) {
	h := c.W.Header()
	h["Dsv-Code"] = []string{string(e.Code)} // A response to HEAD has no body to carry the code.
	if e.Gone != "" {
		h["Dsv-Gone"] = []string{string(e.Gone)}
	}
	if e.MovedTo != "" {
		h["Dsv-Moved-To"] = []string{e.MovedTo}
	}
	if e.RetryAfter > 0 {
		h["Retry-After"] = []string{strconv.Itoa(int(math.Ceil(e.RetryAfter.Seconds())))}
	}
	if c.shouldReconnect(e) {
		h.Set("Connection", "close")
	}
	c.protocol.WriteError(c, e)
}

var (
	errNoToken = gateway.Unauthenticated(`the request has no token in a header "Authorization: Bearer TOKEN"`)
	// errUnauthenticated is for a token that was accepted when the request began, and refused at a later step.
	errUnauthenticated = gateway.Unauthenticated("the token has just expired or been revoked: get a new one")
	errOutcomeUnknown  = dsv.E(dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown,
		"it is not known whether the write took effect: repeat it with its idempotency key, or read the secret first")
	errInternal = dsv.E(dsv.KindInternal, dsv.CodeInternal,
		"an internal error occurred; search the node's log for the request id")
)

// publicError returns err in the form that the caller may see. A refusal reveals nothing that the caller does not
// already know, and an internal error loses its cause. A timeout becomes an unknown outcome for a write, and a plain
// timeout for a read.
func publicError(err error, write bool) *dsv.Error {
	e := dsv.AsError(err)
	switch {
	case e.Kind == dsv.KindUnauthenticated && !errors.Is(e, auth.ErrExplained):
		return errUnauthenticated
	case e.Code == dsv.CodeAdministration, e.Kind == dsv.KindDenied && len(e.Faults) > 0:
		return e // These details reveal nothing about secrets.
	case errors.Is(e, auth.ErrExplained):
		return &dsv.Error{Kind: e.Kind, Code: e.Code, Detail: e.Detail, Index: e.Index}
	case e.Kind == dsv.KindDenied:
		return &dsv.Error{Kind: e.Kind, Code: dsv.CodeDenied, Detail: auth.ErrDenied.Detail, Index: e.Index}
	case e.Kind != dsv.KindInternal:
		return e
	case !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled):
		return errInternal
	case write:
		return errOutcomeUnknown
	}
	return request.ErrTimeout
}
