package vault

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/dsvault/dsv/internal/node/api"
)

// Match implements [api.Matcher]. A mount can have any name, so Match claims every request that only a Vault client
// would send, whatever its path. It claims any other request if the path can name something in a mount, and the native
// API has not reserved it. Match does not look up mounts: see [Protocol.Resolve].
func (p *Protocol) Match(r *http.Request, reserved bool) (method, pattern string, ok bool) {
	path, underPrefix := strings.CutPrefix(r.URL.Path, prefix)
	fromVaultClient := r.Header[tokenHeader] != nil || r.Header["X-Vault-Request"] != nil
	onlyVault := fromVaultClient && r.Header["Authorization"] == nil
	if !underPrefix || reserved && !onlyVault {
		return "", "", false
	}
	method = methodOf(r)
	pattern = p.locate(vaultNamespace(r.Header), path).pattern
	clean := !strings.Contains(r.URL.Path, "//")
	if clean && pattern != kv1 && p.route(method, pattern) != nil {
		return method, pattern, true
	}
	claimed := fromVaultClient || strings.Contains(path, "/") || method == list || method == scan
	if _, hasToken := p.Token(r.Header); hasToken && clean && cliVerbs[method] != "" && !isBuiltIn(path) {
		return anyMethod, kv1, claimed
	}
	return anyMethod, anyPath, claimed
}

// methodOf returns the one method that the table has for the request's operation, or "" if the query is
// contradictory or malformed.
func methodOf(r *http.Request) string {
	switch {
	case r.Method == http.MethodPut:
		return post
	case r.Method != get || r.URL.RawQuery == "":
		return r.Method
	}
	query := r.URL.Query()
	method := get
	for _, listing := range []string{list, scan} {
		value := query.Get(strings.ToLower(listing))
		asked, err := strconv.ParseBool(value)
		if value != "" && err != nil || asked && method != get {
			return ""
		}
		if asked {
			method = listing
		}
	}
	return method
}

// location is a path below /v1/ with its pattern in the table.
type location struct {
	namespace string // of the header, and for sys/ and auth/ also of the path
	path      string // below that namespace
	pattern   string
}

// locateRequest returns the location of a request.
func (p *Protocol) locateRequest(r *http.Request) location {
	return p.locate(vaultNamespace(r.Header), strings.TrimPrefix(r.URL.Path, prefix))
}

// locate finds the pattern of a path as if there were no mount of version 1. Vault's namespaces may stand in front
// of sys/ and auth/, except for the routes that describe the server.
func (p *Protocol) locate(namespace, path string) location {
	if isBuiltIn(path) {
		return location{namespace, path, p.builtInPattern(path)}
	}
	t := parseTarget(namespace, path)
	child, rest := cutNamespace(path)
	// A route of sys/ may end with a path in a mount. Elsewhere an endpoint shows that a KV engine is meant.
	if strings.HasPrefix(rest, "sys/") || rest != "" && t.endpoint == "" {
		if pattern := p.builtInPattern(rest); p.byPattern[pattern][0].Guard != api.Public {
			return location{join(namespace, child), rest, pattern}
		}
	}
	return location{namespace, path, t.pattern()}
}

// builtInPattern returns the pattern of a path that begins with a built-in mount, or anyPath.
func (p *Protocol) builtInPattern(path string) string {
	full := prefix + strings.TrimSuffix(path, "/")
	if p.byPattern[full] != nil {
		return full
	}
	for _, pattern := range []string{mountOfPath, mountTuning, oneMount, login} {
		if wildcard(pattern, full) != "" {
			return pattern
		}
	}
	return anyPath
}

// wildcard returns the part of a path that the * of a pattern stands for, or "" if the two do not match.
func wildcard(pattern, path string) string {
	head, tail, _ := strings.Cut(pattern, "*")
	rest, hasHead := strings.CutPrefix(strings.TrimSuffix(path, "/"), head)
	middle, hasTail := strings.CutSuffix(rest, tail)
	if !hasHead || !hasTail {
		return ""
	}
	return middle
}
