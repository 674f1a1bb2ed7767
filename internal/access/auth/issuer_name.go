package auth

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
)

// checkIssuerName accepts plain names joined by slashes, as Vault's mounts for logins have them.
func checkIssuerName(field, name string) error {
	if !strings.Contains(name, "/") {
		return checkPlainName(field, name)
	}
	for segment := range strings.SplitSeq(name, "/") {
		if len(name) > maxItemName || checkPlainName(field, segment) != nil {
			return dsv.Invalid(field, "must be 1 to 64 of [A-Za-z0-9._/-], with a letter or a digit at the start and after each slash")
		}
	}
	return nil
}

// CheckIssuerAt refuses the name of an issuer that nodes at the given format level would not accept.
func CheckIssuerAt(level format.Level, name string) error {
	if !strings.Contains(name, "/") {
		return nil
	}
	return level.Require(format.NestedIssuers, "name")
}

// BindingPath returns the name of a binding that is unique in the cluster: ISSUER/NAME. If the issuer has a slash and
// the name has a prefix, which can have slashes too, the separator is a double slash.
func BindingPath(issuer, name string) string {
	if strings.Contains(issuer, "/") && strings.Contains(name, ":") {
		return issuer + "//" + name
	}
	return issuer + "/" + name
}

// CutBindingPath is the inverse of BindingPath. It reports whether the path has both parts.
func CutBindingPath(path string) (issuer, name string, ok bool) {
	if issuer, name, ok = strings.Cut(path, "//"); ok {
		return issuer, name, true
	}
	last := strings.LastIndexByte(path, '/')
	if last < 0 || strings.Contains(path, ":") {
		return strings.Cut(path, "/")
	}
	return path[:last], path[last+1:], true
}

// LoginNames splits ISSUER/NAME at the right slash. Clients split it at some slash, but an issuer's name can have
// slashes too. If both readings name an issuer, the one with a binding wins, because it gives fewer rights.
func LoginNames(issuer, binding string, isIssuer func(name string) bool) (string, string) {
	if issuer == "" || binding == "" {
		return issuer, binding
	}
	path := BindingPath(issuer, binding)
	issuer, binding, _ = CutBindingPath(path)
	if !isIssuer(issuer) && isIssuer(path) {
		return path, ""
	}
	return issuer, binding
}
