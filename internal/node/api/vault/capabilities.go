package vault

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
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
		if data[path], err = c.capabilities(strings.TrimPrefix(path, "/")); err != nil {
			return err
		}
	}
	if len(paths) == 1 {
		data["capabilities"] = data[paths[0]]
	}
	return c.replyFlat(data)
}

// capabilities returns what the caller can do at a path, by the guards of the routes that serve it.
func (c *call) capabilities(path string) ([]string, error) {
	namespace := c.namespace()
	t := parseTarget(namespace, path)
	pattern := c.protocol.locate(namespace, path).pattern
	mount, err := kv1Mount(c.Call, mountScope(namespace, path), pattern != kv1)
	switch {
	case err != nil && dsv.KindOf(err) != dsv.KindDenied:
		return nil, err
	case mount.Path != "":
		t = kv1Target(namespace, path)
		pattern = kv1
	case pattern == kv1:
		pattern = anyPath
	}
	if t.endpoint != "" || pattern == kv1 {
		if capabilities, isView, err := c.viewCapabilities(t, pattern); isView || err != nil {
			return capabilities, err
		}
	}
	var capabilities []string
	for _, route := range c.protocol.byPattern[pattern] {
		if route.Method != anyMethod && c.hasVerbs(route, t) && !c.mayNotChangeMount(route, path) {
			capabilities = append(capabilities, capabilityOf[route.Method])
		}
	}
	holdsValue := t.endpoint == "data" || pattern == kv1
	if holdsValue && c.hasVerbs(api.Route{Guard: api.Secret, Verbs: auth.Create}, t) {
		capabilities = append(capabilities, "create")
	}
	if len(capabilities) == 0 {
		return []string{"deny"}, nil
	}
	slices.Sort(capabilities)
	return slices.Compact(capabilities), nil
}

// mayNotChangeMount reports whether a route would change the mount that a path names, and the caller lacks the right to
// do so.
func (c *call) mayNotChangeMount(route api.Route, path string) bool {
	if !route.Write || route.Pattern != oneMount && route.Pattern != mountTuning {
		return false
	}
	at := c.protocol.locate(c.namespace(), path)
	mount, err := namespaceAt(join(at.namespace, wildcard(route.Pattern, prefix+at.path)))
	return err != nil || !c.Session.Can(gateway.OnMount(mount))
}

// hasVerbs reports whether the caller has a route's verbs at a target. A folder stands for the secrets in it.
func (c *call) hasVerbs(route api.Route, t target) bool {
	if route.Verbs == 0 {
		return true
	}
	if route.Guard == api.Secret && !t.isFolder() {
		path, err := t.secret()
		return err == nil && c.Session.Can(gateway.OnSecret(route.Verbs, path))
	}
	ns, err := t.folder()
	switch {
	case err != nil:
		return false
	case route.Guard == api.Secret:
		return c.Session.Can(gateway.OnNamespace(route.Verbs, ns))
	case route.Guard == api.Namespace && route.Write:
		return c.Session.Can(gateway.OnWholeTree(route.Verbs, auth.PrefixOf(ns)))
	case route.Guard == api.Namespace:
		return c.Session.Can(gateway.AnyOnNamespace(route.Verbs, ns))
	}
	tree, err := auth.ParsePrefix(ns.String())
	return err == nil && c.Session.Can(gateway.Access{Scope: gateway.ScopeTree, Verbs: route.Verbs, Tree: tree})
}
