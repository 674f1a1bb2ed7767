package v1

import (
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
)

var (
	// errNoRoute has the code by which clients detect that a node is too old for a route.
	errNoRoute = dsv.E(dsv.KindNotFound, dsv.CodeNotFound,
		"no such route: a namespace is one element of the path, with / written %2F")
	errPathDecoded = dsv.E(dsv.KindNotFound, dsv.CodePathDecoded,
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
	return errNoRoute
}
