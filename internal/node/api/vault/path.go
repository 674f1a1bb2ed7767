package vault

import (
	"net/http"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

const (
	prefix          = "/v1/"
	namespaceHeader = "X-Vault-Namespace"
)

func firstSegment(path string) string {
	first, _, _ := strings.Cut(path, "/")
	return first
}

// isBuiltIn reports whether a path begins with a mount that every Vault has.
func isBuiltIn(path string) bool {
	return slices.Contains(gateway.BuiltInMounts, firstSegment(path))
}

// cutNamespace splits a path in front of its first built-in mount. rest is "" if there is none before an endpoint.
func cutNamespace(path string) (namespace, rest string) {
	for rest = path; rest != "" && !isBuiltIn(rest); {
		segment, after, _ := strings.Cut(rest, "/")
		if isEndpoint(segment, after) {
			return "", ""
		}
		rest = after
	}
	return strings.TrimSuffix(path[:len(path)-len(rest)], "/"), rest
}

// target is what a path names in a KV engine, in the client's spelling.
type target struct {
	mount    string // with the namespace of the header in front
	endpoint string // "data", "metadata" and so on; "" if the path has none
	path     string // what follows the endpoint
}

// requestTarget returns what a request names.
func requestTarget(r *http.Request) target {
	return parseTarget(vaultNamespace(r.Header), strings.TrimPrefix(r.URL.Path, prefix))
}

// parseTarget splits a path at its first endpoint. So a mount may have several segments, which is also how Vault's
// namespaces are written in a path. Under a namespace, it may have none.
func parseTarget(namespace, path string) target {
	first, afterFirst, _ := strings.Cut(path, "/")
	if isBuiltIn(first) {
		return target{}
	}
	for rest := afterFirst; rest != ""; {
		segment, after, _ := strings.Cut(rest, "/")
		if isEndpoint(segment, after) {
			mount := path[:len(path)-len(rest)-1]
			return target{mount: join(namespace, mount), endpoint: segment, path: after}
		}
		rest = after
	}
	if namespace != "" && isEndpoint(first, afterFirst) {
		return target{mount: namespace, endpoint: first, path: afterFirst}
	}
	return target{mount: join(namespace, first), path: afterFirst}
}

// kv1Target is parseTarget for a path in a mount of version 1. What it names does not depend on where the mount ends.
func kv1Target(namespace, path string) target {
	first, rest, _ := strings.Cut(join(namespace, path), "/")
	return target{mount: first, path: rest}
}

func isEndpoint(segment, after string) bool {
	switch segment {
	case "data", "metadata", "detailed-metadata", "subkeys", "delete", "undelete", "destroy":
		return true
	}
	return segment == "config" && after == ""
}

// pattern returns the pattern of the routes that serve the target.
func (t target) pattern() string {
	switch t.endpoint {
	case "":
		return kv1
	case "config":
		return mountConfig
	}
	return "/v1/{mount}/" + t.endpoint + "/*"
}

// isFolder reports whether the target cannot be a secret.
func (t target) isFolder() bool { return t.path == "" || strings.HasSuffix(t.path, "/") }

// secret returns the secret that the target names.
func (t target) secret() (dsv.Path, error) { return secretAt(t.mount + "/" + t.path) }

// folder returns the namespace that the target names.
func (t target) folder() (dsv.Namespace, error) {
	return namespaceAt(join(t.mount, strings.TrimSuffix(t.path, "/")))
}

// secretAt returns the secret at a full path, which has at least one slash.
func secretAt(path string) (dsv.Path, error) {
	last := strings.LastIndexByte(path, '/')
	secret, err := dsv.ParsePath(dsv.EscapeSegment(path[:last]), dsv.EscapeKey(path[last+1:]))
	return secret, pathError(path, err)
}

func namespaceAt(path string) (dsv.Namespace, error) {
	ns, err := dsv.ParseNamespace(dsv.EscapeSegment(path))
	return ns, pathError(path, err)
}

// pathError rewords the error of an invalid namespace or key for a user of Vault, who knows only paths.
func pathError(path string, err error) error {
	if err == nil {
		return nil
	}
	segments := strings.Split(path, "/")
	if slices.Contains(segments, ".") || slices.Contains(segments, "..") {
		return invalid("relative paths not supported")
	}
	fault := dsv.AsError(err)
	part := "its folder, with mount and namespace,"
	if fault.Field == "key" {
		part = "its last segment"
	}
	return invalid("invalid path: %s %s (a byte outside [A-Za-z0-9._-] counts as three characters)", part, fault.Detail)
}

// vaultNamespace returns the namespace of the header, or "" for the root.
func vaultNamespace(h http.Header) string {
	namespace := strings.Trim(h.Get(namespaceHeader), "/")
	if namespace == "root" {
		return ""
	}
	return namespace
}

// join joins two paths, of which either may be empty. Unlike path.Join, it resolves no "..".
func join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "/" + b
}
