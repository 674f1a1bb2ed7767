package api

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
)

// json answers with v.
func (c *call) json(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.bytes(status, mediaJSON, b)
}

// reply answers with what the coordinator has returned.
func (c *call) reply(v any, err error) error {
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, v)
}

// replyAt is reply for an answer that stands on a place in the log: see setPosition.
func (c *call) replyAt(v any, err error, p dsv.Position, lag time.Duration, local bool) error {
	if err == nil {
		c.setPosition(p, lag, local)
	}
	return c.reply(v, err)
}

// empty answers without a body.
func (c *call) empty(status int) error {
	c.begin(status)
	c.w.WriteHeader(status)
	return nil
}

// bytes answers with b itself.
func (c *call) bytes(status int, contentType string, b []byte) error {
	h := c.begin(status)
	h.Set("Content-Type", contentType)
	h["Content-Length"] = []string{strconv.Itoa(len(b))}
	c.w.WriteHeader(status)
	_, _ = c.w.Write(b) // there is nobody to tell of a broken connection
	return nil
}

// begin sets what every answer has.
func (c *call) begin(status int) http.Header {
	c.status = status
	h := c.w.Header()
	h.Set("Cache-Control", "no-store")
	if h["Dsv-Code"] == nil { // a problem has set its own
		h.Set("Dsv-Code", "ok") // no login page has it
	}
	h["X-Request-Id"] = []string{c.id}
	return h
}

// setPosition sets DSV-Position and, for an answer from this node's own state,
// DSV-Lag.
func (c *call) setPosition(p dsv.Position, lag time.Duration, local bool) {
	h := c.w.Header()
	h["Dsv-Position"] = []string{p.String()}
	if local || lag > 0 {
		h["Dsv-Lag"] = []string{strconv.FormatInt(lag.Milliseconds(), 10)}
	}
}

func etag(version uint64) []string { return []string{`"` + strconv.FormatUint(version, 10) + `"`} }

// setHeader sets a header, unless its value is empty.
func setHeader(h http.Header, name, value string) {
	if value != "" {
		h[name] = []string{value}
	}
}

// errNoIdentity is the same whatever the caller sent and whatever exists, like auth.ErrDenied.
var errNoIdentity = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, `no usable identity: send "Authorization: Bearer TOKEN" with a token that is valid now`)

// shown is err as the caller gets it: refusals in their one text, internal
// errors without their cause, an expired deadline as what it means.
func shown(err error, write bool) *dsv.Error {
	e := dsv.AsError(err)
	switch {
	case e.Kind == dsv.KindUnauthenticated:
		return errNoIdentity
	case e.Code == dsv.CodeAdministration, e.Kind == dsv.KindDenied && len(e.Faults) > 0: // it tells nothing about secrets
		return e
	case e.Kind == dsv.KindDenied:
		return &dsv.Error{Kind: e.Kind, Code: dsv.CodeDenied, Detail: auth.ErrDenied.Detail, Index: e.Index}
	case e.Kind == dsv.KindInternal && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)):
		if write {
			return dsv.E(dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown,
				"it is not known whether the write took effect: repeat it with its idempotency key, or read the secret first")
		}
		return coordinator.ErrLate
	case e.Kind == dsv.KindInternal:
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "an internal error; the node's log has it under the request id")
	}
	return e
}

// problem answers with e.
func (c *call) problem(e *dsv.Error) {
	h := c.w.Header()
	h["Dsv-Code"] = []string{string(e.Code)} // an answer to HEAD has no body
	if e.Kind == dsv.KindUnauthenticated {
		h.Set("Www-Authenticate", `Bearer realm="dsv"`)
	}
	if e.RetryAfter > 0 {
		h["Retry-After"] = []string{strconv.Itoa(max(1, int(math.Ceil(e.RetryAfter.Seconds()))))}
	}
	setHeader(h, "Dsv-Operation", e.Operation)
	b, _ := json.Marshal(e.Problem(c.id)) // plain fields always encode
	_ = c.bytes(e.Kind.Status(), dsv.ProblemType, b)
}
