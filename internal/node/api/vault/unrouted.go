package vault

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

const (
	onlyKV          = "DSV has only the KV engine"
	noOtherEngines  = onlyKV + ": keep Vault for the others. For passwords of databases, see dsvctl rotate"
	supportedLogins = "DSV has the logins kubernetes, jwt and approle. People sign in with dsvctl login; " +
		"dsvctl issuer and dsvctl binding set logins up, and dsvctl token create makes an AppRole"
)

var errOtherMethod = dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, formatErrorList("unsupported operation"))

// unsupportedParts explains what DSV has in place of a part of Vault. The first row whose prefix matches counts, and
// each built-in mount has one.
var unsupportedParts = []struct{ prefix, reason string }{
	{"sys/polic", "DSV has roles in place of policies: see dsvctl role, and dsvctl role import"},
	{"sys/capabilities", "a token can ask sys/capabilities-self: see dsvctl access explain for other tokens"},
	{"sys/wrapping/", "DSV has no response wrapping: hand over a short-lived child token instead"},
	{"sys/leases/", "DSV has no leases: see dsvctl rotate, and the expiry of secrets"},
	{"sys/namespaces", "namespaces need no creating in DSV: write a secret into one, or enable a mount there"},
	{"sys/remount", "a mount cannot move: enable the new one, run dsvctl secret move --recursive OLD: NEW:, and disable the old one"},
	{"sys/mounts/", "a mount can be enabled, read, tuned and disabled: see dsvctl mount"},
	{"sys/audit", "DSV's audit log is always on: see dsvctl audit"},
	{"sys/storage/", "DSV has backups in place of snapshots: see dsvctl backup"},
	{"sys/auth", supportedLogins},
	{"sys/", "DSV is operated with dsvctl"},
	{"auth/token/", "a token can look up, renew and revoke itself, and create, look up and revoke its children: see dsvctl token for the rest"},
	{"auth/approle/", "an AppRole of DSV is a token dsv.ROLE_ID.SECRET_ID: make one with dsvctl token create"},
	{"auth/", supportedLogins},
	{"identity/", "DSV has no entities or groups: dsvctl binding gives roles by the claims of a JWT"},
	{"cubbyhole/", "DSV has no cubbyhole: give the token a namespace of its own with dsvctl role"},
}

// otherEngines are the default mounts of Vault's other engines.
var otherEngines = []string{
	"aws", "azure", "consul", "database", "gcp", "kubernetes", "ldap", "nomad", "pki",
	"rabbitmq", "ssh", "totp", "transit",
}

// generatedSecrets are the folders from which those engines give out credentials.
var generatedSecrets = []string{"creds", "static-creds", "static-cred", "sts"}

// cliVerbs are the subcommands of "bao kv" for each method.
var cliVerbs = map[string]string{get: "get", post: "put", patch: "patch", del: "delete", list: "list", scan: "scan"}

var slashes = regexp.MustCompile(`/{2,}`)

// unrouted answers a request that matches no other route. Without a session, its response depends on nothing but the
// request. With one, Resolve has confirmed that the path lies in no mount of version 1.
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
	case requestTarget(c.R).endpoint != "" && !slices.Contains(otherEngines, firstSegment(path)):
		return errOtherMethod
	}
	scope := mountScope(vaultNamespace(c.R.Header), path)
	hasRights := c.Session != nil && c.Session.Can(gateway.BesideMount(scope))
	if hasRights {
		mount, err := c.appliedMount()
		if err != nil {
			return err
		}
		if mount.Version == 2 || firstSegment(path) == defaultMount {
			c.warn("Invalid path for a versioned K/V secrets engine. See the API docs for the appropriate API endpoints " +
				"to use. If using the OpenBao CLI, use 'bao kv " + cliVerbs[method] + "' for this operation.")
			return c.notFound(null)
		}
	}
	if reason := unsupportedReason(path); reason != "" {
		return unsupported(reason)
	}
	if !hasRights { // There may be a mount, which this caller must not learn.
		return dsv.E(dsv.KindDenied, dsv.CodeDenied, "the request has no token with a right in this mount. "+onlyKV)
	}
	return unsupported(fmt.Sprintf("no handler for route %q. %s: use MOUNT/data/PATH, "+
		"or record a mount of version 1 with dsvctl mount create MOUNT --kv-version 1 --adopt", path, onlyKV))
}

// unsupportedReason returns what DSV has in place of the part of Vault that a path names, or "" if it names none.
func unsupportedReason(path string) string {
	_, builtIn := cutNamespace(path)
	for _, part := range unsupportedParts {
		if strings.HasPrefix(builtIn+"/", part.prefix) {
			return part.reason
		}
	}
	if slices.Contains(otherEngines, firstSegment(path)) {
		return noOtherEngines
	}
	return ""
}

// targetsOtherEngine reports whether a read is meant for another engine, like database/creds/ROLE. A template inserts
// data/ into such a path, because every unrecorded mount is reported as a KV engine.
func (c *call) targetsOtherEngine() bool {
	t := requestTarget(c.R)
	engine := t.mount[strings.LastIndexByte(t.mount, '/')+1:]
	folder, role, _ := strings.Cut(t.path, "/")
	if role == "" || !slices.Contains(otherEngines, engine) || !slices.Contains(generatedSecrets, folder) {
		return false
	}
	mount, err := c.appliedMount()
	return err == nil && mount.Path == ""
}

// redirect sends the client to its path without empty segments.
func (c *call) redirect() error {
	clean := *c.R.URL
	clean.Path = slashes.ReplaceAllString(clean.Path, "/")
	c.W.Header().Set("Location", clean.RequestURI())
	return c.SendEmpty(http.StatusTemporaryRedirect)
}
