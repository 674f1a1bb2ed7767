package api

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/readers"
)

// beginAudit creates the audit recorder of a request.
func (c *Call) beginAudit() {
	c.recorder = c.server.cfg.Audit.NewRecorder(c.clientAddress(), c.ID)
	if strings.HasSuffix(c.R.UserAgent(), readers.ScanAgent) {
		c.recorder.MarkScan()
	}
	if c.Route.Guard == Signed { // A signed request has no session to carry the recorder.
		c.R = c.R.WithContext(audit.WithRecorder(c.R.Context(), c.recorder))
	}
}

func (c *Call) clientAddress() string { return c.server.cfg.Proxies.clientAddress(c.R) }

// auditRefusedCaller names, in the audit record, the caller of a token that has expired, was revoked, or must not be
// sent.
func (c *Call) auditRefusedCaller(token dsv.Secret, err error) {
	kind := dsv.KindOf(err)
	if c.recorder != nil && (kind == dsv.KindUnauthenticated || kind == dsv.KindDenied) {
		c.recorder.Annotate(audit.Entry{Caller: c.Gateway.Auth.RefusedCaller(token)})
	}
}

// finishAudit passes the outcome to the request's recorder. That writes an audit record, unless the request is routine
// or the gateway's own audit records already cover it.
func (c *Call) finishAudit() {
	var outcome dsv.Code
	if c.status >= http.StatusBadRequest {
		outcome = dsv.Code(c.W.Header().Get("Dsv-Code"))
	}
	if outcome == dsv.AuditOK { // The handler has sent an error status without calling SetCode.
		outcome = dsv.AuditFailed
	}
	c.recorder.Finish(audit.Route{Method: c.Route.Method, Pattern: c.Route.Pattern, Write: c.Route.Write}, outcome)
}

// ExtendDeadline replaces the request's deadline with one that is timeout from now, and returns the new context.
func (c *Call) ExtendDeadline(timeout time.Duration) context.Context {
	c.cancel()
	c.ctx, c.cancel = context.WithTimeout(c.R.Context(), timeout)
	_ = http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(timeout + writeTimeout))
	return c.ctx
}
