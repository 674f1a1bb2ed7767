package vault

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/api"
)

const permissionDenied = "permission denied"

// errNotFound has no text, because clients distinguish a missing secret from a wrong URL by the empty list of errors.
var errNotFound = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "")

func invalid(format string, args ...any) error {
	return dsv.E(dsv.KindInvalid, dsv.CodeInvalid, fmt.Sprintf(format, args...))
}

// unsupported returns the error for something that Vault has and DSV has not. It is no 404, because most clients turn
// that into an empty result.
func unsupported(reason string) error {
	return dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, "unsupported operation: "+reason)
}

// formatErrorList formats a text as Vault formats a list of one error.
func formatErrorList(text string) string { return "1 error occurred:\n\t* " + text + "\n\n" }

// isAbsent reports whether err says that a secret or a version is not there to be read or changed.
func isAbsent(err error) bool {
	return dsv.KindOf(err) == dsv.KindNotFound || dsv.KindOf(err) == dsv.KindGone
}

// WriteError answers with a list of errors.
func (*Protocol) WriteError(c *api.Call, e *dsv.Error) {
	status, texts := translate(c, e)
	_ = sendJSON(c, status, object{"errors": texts})
}

// translate returns the status and the texts of an error. If Vault has a text for it, that comes first.
func translate(c *api.Call, e *dsv.Error) (status int, texts []string) {
	detail := strings.TrimPrefix(e.Field+" "+e.Detail, " ")
	switch {
	case e.Code == dsv.CodeSealed:
		return http.StatusServiceUnavailable, []string{"Vault is sealed", detail}
	case e.Code == dsv.CodeLoginRefused:
		reasons := lists.Map(e.Faults, func(f dsv.Fault) string { return f.Detail })
		return e.Kind.Status(), append([]string{detail}, reasons...)
	case e.Kind == dsv.KindUnauthenticated: // Vault's clients do not expect 401.
		return http.StatusForbidden, tokenRefusal(c)
	case e.Kind == dsv.KindDenied && c.Route.Pattern == mountOfPath:
		return http.StatusForbidden, []string{preflightDenied(c), detail}
	case e.Kind == dsv.KindDenied:
		return http.StatusForbidden, []string{formatErrorList(permissionDenied), detail}
	case detail == "", e.Kind == dsv.KindNotFound:
		return e.Kind.Status(), []string{}
	case e.Kind == dsv.KindPrecondition, e.Kind == dsv.KindConflict, e.Kind == dsv.KindUnprocessable:
		return http.StatusBadRequest, []string{detail} // Clients would retry a 412, and expect neither 409 nor 422.
	}
	return e.Kind.Status(), []string{detail}
}

func preflightDenied(c *api.Call) string {
	const text = "preflight capability check returned 403, please ensure client's policies grant access to path %q"
	_, path := cutNamespace(strings.TrimPrefix(c.R.URL.Path, prefix))
	return fmt.Sprintf(text, wildcard(mountOfPath, prefix+path)+"/")
}
