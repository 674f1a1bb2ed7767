package v1

import (
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

// These are not 404, which clients take for a secret that is missing or already deleted.
var (
	errNoRoute = dsv.E(dsv.KindInvalid, dsv.CodeNoRoute,
		"no such route: /v1/openapi.json lists them. A namespace is one element of the path, with / written %2F")
	errPathDecoded = dsv.E(dsv.KindInvalid, dsv.CodePathDecoded,
		"the namespace in the path has a plain /, which must be written %2F. "+
			"If a proxy decodes that, put - in the namespace's place, and send the namespace in the header X-DSV-Namespace")
)

// decodedPath matches a route of a namespace in which the namespace spans several elements of the path.
var decodedPath = sync.OnceValue(func() *regexp.Regexp {
	var suffixes []string
	for _, route := range (Protocol{}).Routes() {
		if _, end, ok := strings.Cut(route.Pattern, "{ns}"); ok {
			suffixes = append(suffixes, strings.ReplaceAll(end, "{key}", "[^/]+"))
		}
	}
	return regexp.MustCompile("^/v1/ns(/[^/]+){2,}(" + strings.Join(suffixes, "|") + ")$")
})

// unroutedError returns the error for a path that no route has.
func unroutedError(u *url.URL) *dsv.Error {
	hasEncodedSlash := strings.Contains(strings.ToUpper(u.RawPath), "%2F")
	if !hasEncodedSlash && decodedPath().MatchString(u.Path) {
		return errPathDecoded
	}
	if isAPI := strings.Contains(u.Path, "/v1/") || strings.Contains(u.Path, "/ns/"); isAPI {
		return errNoRoute
	}
	return api.ErrNoRoute
}
