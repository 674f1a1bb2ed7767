package api

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
)

// beginTrail starts the audit trail of a request. The address is that of the connection, since a client can write any
// header.
func (c *Call) beginTrail() {
	address, _, _ := net.SplitHostPort(c.R.RemoteAddr)
	c.trail = c.server.cfg.Audit.Begin(address, c.ID)
	if c.Route.Guard == Signed { // It gets no session that could carry the trail.
		c.R = c.R.WithContext(audit.WithTrail(c.R.Context(), c.trail))
	}
}

// describeRefusal names the caller of a token that has expired, was revoked, or must not be sent.
func (c *Call) describeRefusal(token dsv.Secret, err error) {
	kind := dsv.KindOf(err)
	if c.trail != nil && (kind == dsv.KindUnauthenticated || kind == dsv.KindDenied) {
		c.trail.Describe(audit.Entry{Caller: c.Gateway.Auth.RefusedCaller(token)})
	}
}

// finishTrail records the request, unless the coordinator's records tell all.
func (c *Call) finishTrail() {
	var outcome dsv.Code
	if c.status >= http.StatusBadRequest {
		outcome = dsv.Code(c.W.Header().Get("Dsv-Code"))
	}
	if outcome == dsv.AuditOK { // The handler has answered with an error, and has not named it.
		outcome = dsv.AuditFailed
	}
	c.trail.Finish(audit.Route{Method: c.Route.Method, Pattern: c.Route.Pattern, Write: c.Route.Write}, outcome)
}

// Extend gives the request more than the usual time, and returns its new context.
func (c *Call) Extend(timeout time.Duration) context.Context {
	c.cancel()
	c.ctx, c.cancel = context.WithTimeout(c.R.Context(), timeout)
	_ = http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(timeout + writeTimeout))
	return c.ctx
}
