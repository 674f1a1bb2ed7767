package auth

import (
	"regexp"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
)

// Regexps describes p to a program that knows nothing of rules, in a syntax that Go and JavaScript share. p covers a
// secret if NAMESPACE:KEY matches only and none of except. "NAMESPACE:" stands for some key of that namespace.
// only is "" if p covers nothing.
func (p Pattern) Regexps() (only string, except []string) {
	if !p.usable() {
		return "", nil
	}
	return p.base.regexp("?"), lists.Map(p.except, func(e glob) string { return e.regexp("") })
}

// regexp returns the expression for the secrets of g. The quantifier applies to the key.
func (g glob) regexp(quantifier string) string {
	switch {
	case g.key != "":
		return "^" + partsRegexp(g.ns) + ":(?:" + partsRegexp(g.key) + ")" + quantifier + "$"
	case g.ns != "":
		return "^" + partsRegexp(g.ns) + "[/:]"
	}
	return "^"
}

func partsRegexp(parts string) string {
	return strings.ReplaceAll(regexp.QuoteMeta(parts), `\*`, "[^/:]*")
}
