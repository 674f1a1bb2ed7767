package vault

import (
	"net/http"
	"strconv"
	"strings"
)

// Match implements [api.Matcher]. A mount can have any name, so a request that only a client of Vault would send
// is taken whatever its path. Any other is taken if it has a route here, and the native API does not use the name.
func (p *Protocol) Match(r *http.Request, reserved bool) (method, pattern string, ok bool) {
	path, underPrefix := strings.CutPrefix(r.URL.Path, prefix)
	onlyVaultToken := r.Header[tokenHeader] != nil && r.Header["Authorization"] == nil
	if !underPrefix || reserved && !onlyVaultToken {
		return "", "", false
	}
	method = methodOf(r)
	pattern = p.patternOf(vaultNamespace(r.Header), path)
	if p.route(method, pattern) != nil && !strings.Contains(r.URL.Path, "//") {
		return method, pattern, true
	}
	fromVaultClient := r.Header[tokenHeader] != nil || r.Header["X-Vault-Request"] != nil
	return anyMethod, anyPath, fromVaultClient || pattern != anyPath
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

// patternOf returns the pattern that a path below /v1/ has in the table, or anyPath.
func (p *Protocol) patternOf(namespace, path string) string {
	if !strings.HasPrefix(path, "sys/") && !strings.HasPrefix(path, "auth/") {
		return parseTarget(namespace, path).pattern()
	}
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
