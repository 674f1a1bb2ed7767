package vault

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/api"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// capabilityOf names what each method needs in a policy of Vault.
var capabilityOf = map[string]string{
	get: "read", head: "read", post: "update", patch: "patch", del: "delete", list: "list", scan: "scan",
}

// capabilitiesSelf is POST sys/capabilities-self.
func (c *call) capabilitiesSelf() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	paths := append(body.list("paths"), body.list("path")...)
	switch {
	case body.err != nil:
		return body.err
	case len(paths) == 0:
		return invalid("paths must be supplied")
	}
	data := object{}
	for _, path := range paths {
		data[path] = c.capabilities(strings.TrimPrefix(path, "/"))
	}
	if len(paths) == 1 {
		data["capabilities"] = data[paths[0]]
	}
	return c.replyFlat(data)
}

// capabilities returns what the caller can do at a path, by the guards of the routes that serve it.
func (c *call) capabilities(path string) []string {
	namespace := vaultNamespace(c.R.Header)
	t := parseTarget(namespace, path)
	var capabilities []string
	for _, route := range c.protocol.byPattern[c.protocol.patternOf(namespace, path)] {
		if route.Method != anyMethod && c.passes(route, t) {
			capabilities = append(capabilities, capabilityOf[route.Method])
		}
	}
	if t.endpoint == "data" && c.passes(api.Route{Guard: api.Secret, Verbs: auth.Create}, t) {
		capabilities = append(capabilities, "create")
	}
	if len(capabilities) == 0 {
		return []string{"deny"}
	}
	slices.Sort(capabilities)
	return slices.Compact(capabilities)
}

// passes reports whether the caller has a route's verbs at a target. A folder stands for the secrets in it.
func (c *call) passes(route api.Route, t target) bool {
	if route.Verbs == 0 {
		return true
	}
	if route.Guard == api.Secret && !t.isFolder() {
		path, err := t.secret()
		return err == nil && c.Session.Can(coordinator.OnSecret(route.Verbs, path))
	}
	ns, err := t.folder()
	switch {
	case err != nil:
		return false
	case route.Guard == api.Secret:
		return c.Session.Can(coordinator.OnNamespace(route.Verbs, ns))
	case route.Guard == api.Namespace && route.Write:
		return c.Session.Can(coordinator.OnWholeTree(route.Verbs, auth.PrefixOf(ns)))
	case route.Guard == api.Namespace:
		return c.Session.Can(coordinator.AnyOnNamespace(route.Verbs, ns))
	}
	tree, err := auth.ParsePrefix(ns.String())
	return err == nil && c.Session.Can(coordinator.Access{Scope: coordinator.ScopeTree, Verbs: route.Verbs, Tree: tree})
}
