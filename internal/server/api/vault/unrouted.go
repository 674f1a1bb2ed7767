package vault

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

const onlyKV = "DSV has only the KV engine, in version 2"

// lacking explains what DSV has in place of a part of Vault. The first row whose prefix matches counts.
var lacking = []struct{ prefix, reason string }{
	{"sys/polic", "DSV has roles in place of policies: see dsvctl role"},
	{"sys/wrapping/", "DSV has no response wrapping"},
	{"sys/leases/", "DSV has no leases"},
	{"sys/namespaces", "namespaces need no creating in DSV: write a secret into one"},
	{"sys/mounts/", "a mount of DSV is a part of the names of its secrets: delete those"},
	{"sys/auth", "logins are configured with dsvctl issuer and dsvctl binding"},
	{"sys/", "DSV is operated with dsvctl"},
	{"auth/token/", "a token can look up, renew and revoke itself, and create, look up and revoke its children: see dsvctl token for the rest"},
	{"auth/", "DSV has the logins kubernetes, jwt and approle: see dsvctl issuer and dsvctl binding"},
}

// otherEngines are the default mounts of Vault's other engines.
var otherEngines = []string{
	"aws", "azure", "consul", "cubbyhole", "database", "gcp", "identity", "kubernetes", "ldap", "nomad", "pki",
	"rabbitmq", "ssh", "totp", "transit",
}

// cliVerbs are the subcommands of "bao kv" for each method.
var cliVerbs = map[string]string{get: "get", post: "put", patch: "patch", del: "delete", list: "list", scan: "scan"}

var slashes = regexp.MustCompile(`/{2,}`)

// unrouted answers a request that matches no other route. Its answer depends on nothing but the request.
func (c *call) unrouted() error {
	path := strings.TrimPrefix(c.R.URL.Path, prefix)
	method := methodOf(c.R)
	switch {
	case strings.Contains(c.R.URL.Path, "//"):
		return c.redirect()
	case method == "":
		return invalid("list and scan must be true or false, and exclude each other")
	case method == http.MethodOptions:
		return invalid("cannot handle internal-only request operation")
	case cliVerbs[method] == "":
		return dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, "")
	case requestTarget(c.R).endpoint != "":
		return dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, listed("unsupported operation"))
	}
	for _, part := range lacking {
		if strings.HasPrefix(path, part.prefix) {
			return unsupported(part.reason)
		}
	}
	mount, _, _ := strings.Cut(path, "/")
	switch {
	case slices.Contains(otherEngines, mount):
		return unsupported(onlyKV)
	case mount == defaultMount:
		c.warn("Invalid path for a versioned K/V secrets engine. See the API docs for the appropriate API endpoints " +
			"to use. If using the OpenBao CLI, use 'bao kv " + cliVerbs[method] + "' for this operation.")
		return c.notFound(null)
	}
	detail := fmt.Sprintf("no handler for route %q. route entry not found. %s: use MOUNT/data/PATH", path, onlyKV)
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail)
}

// redirect sends the client to its path without empty segments.
func (c *call) redirect() error {
	clean := *c.R.URL
	clean.Path = slashes.ReplaceAllString(clean.Path, "/")
	c.W.Header().Set("Location", clean.RequestURI())
	return c.SendEmpty(http.StatusTemporaryRedirect)
}
