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
)

// The texts of refusals are the same whatever the caller sent and whatever exists.
// The text of a 403 is in auth.ErrDenied.
const (
	noIdentity = "no usable identity: send \"Authorization: Bearer TOKEN\" with a token that is valid now"
	internal   = "an internal error; the node's log has it under the request id"
)

var errNoIdentity = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, noIdentity)

// shown is err as the caller gets it: refusals in their one text, internal
// errors without their cause, an expired deadline as what it means.
func shown(err error, write bool) *dsv.Error {
	e := dsv.AsError(err)
	switch {
	case e.Kind == dsv.KindUnauthenticated:
		return errNoIdentity
	case e.Code == dsv.CodeAdministration, e.Kind == dsv.KindDenied && len(e.Faults) > 0: // it tells nothing about secrets
		return e
	case e.Kind == dsv.KindDenied && e.Index == 0:
		return auth.ErrDenied
	case e.Kind == dsv.KindDenied:
		return &dsv.Error{Kind: e.Kind, Code: e.Code, Detail: auth.ErrDenied.Detail, Index: e.Index}
	case e.Kind == dsv.KindInternal && errors.Is(err, context.DeadlineExceeded):
		if write {
			return dsv.E(dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown,
				"it is not known whether the write took effect: repeat it with its idempotency key, or read the secret first")
		}
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: "no answer in time", RetryAfter: time.Second}
	case e.Kind == dsv.KindInternal:
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, internal)
	}
	return e
}

// writeProblem answers with e.
func writeProblem(w http.ResponseWriter, id string, e *dsv.Error) {
	status := e.Kind.Status()
	h := w.Header()
	h["Content-Type"] = problemType
	h["Cache-Control"] = noStore
	h["X-Request-Id"] = []string{id}
	h["Dsv-Code"] = []string{string(e.Code)} // an answer to HEAD has no body
	if e.Kind == dsv.KindUnauthenticated {
		h["Www-Authenticate"] = bearer
	}
	if e.RetryAfter > 0 {
		h["Retry-After"] = []string{strconv.Itoa(max(1, int(math.Ceil(e.RetryAfter.Seconds()))))}
	}
	if e.Operation != "" {
		h["Dsv-Operation"] = []string{e.Operation}
	}
	b, _ := json.Marshal(e.Problem(id)) // plain fields always encode
	h["Content-Length"] = []string{strconv.Itoa(len(b))}
	w.WriteHeader(status)
	_, _ = w.Write(b) // there is nobody to tell of a broken connection
}

var (
	problemType = []string{dsv.ProblemType}
	jsonType    = []string{"application/json"}
	bytesType   = []string{"application/octet-stream"}
	textType    = []string{"text/plain; charset=utf-8"}
	noStore     = []string{"no-store"}
	codeOK      = []string{"ok"}
	bearer      = []string{`Bearer realm="dsv"`}
)
