package api

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
)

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
