package v1

import (
	"net/url"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// adviseForURL adapts the advice on escaping a name that came in the URL. The node has decoded one level of escapes
// there, so the advice for other places would tell a client to send what it has sent.
func adviseForURL(e *dsv.Error, u *url.URL) *dsv.Error {
	inURL := func(text string) bool {
		has := func(s string) bool { return strings.Contains(s, text) }
		for _, values := range u.Query() {
			if slices.ContainsFunc(values, has) {
				return true
			}
		}
		return has(u.Path)
	}
	advised := *e
	fault, escape, hasAdvice := strings.Cut(e.Detail, "write it as %XX, here ")
	switch {
	case hasAdvice && inURL(dsv.Unescape(escape)):
		advised.Detail = fault + "a name has it as %XX, whose % a URL escapes again, so send " + url.PathEscape(escape)
	case strings.HasPrefix(e.Detail, "has an invalid escape") && inURL("%"):
		advised.Detail += ". A URL escapes each % of a name again, so send a percent sign as %2525"
	}
	return &advised
}
