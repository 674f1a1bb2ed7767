package vault

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// Resolve implements [api.Resolver]. Every path in a mount of version 1 names a secret or a folder, even one that
// looks like another route.
func (p *Protocol) Resolve(c *api.Call) (*api.Route, error) {
	if len(c.R.Header[namespaceHeader]) > 1 {
		return nil, dsv.Invalid(namespaceHeader, "is given twice")
	}
	namespace, path := vaultNamespace(c.R.Header), strings.TrimPrefix(c.R.URL.Path, prefix)
	if c.Session == nil {
		return p.resolveLogin(c, mountScope(namespace, path)), nil
	}
	mount, err := kv1Mount(c, mountScope(namespace, path), c.Route.Pattern != kv1)
	if err != nil || mount.Path == "" {
		return c.Route, err
	}
	route := p.route(methodOf(c.R), kv1)
	isMount := dsv.EscapeSegment(strings.TrimSuffix(join(namespace, path), "/")) == mount.Path
	switch {
	case route == nil:
		return nil, errOtherMethod
	case isMount && route.Write:
		return nil, invalid("missing path")
	case isMount && route.Guard == api.Secret:
		return nil, errNotFound
	}
	return route, nil
}

// resolveLogin distinguishes a login at NAMESPACE/auth/NAME/login from the write of an entry with that path. Without a
// valid token the request is always a login, so that the response reveals nothing about mounts.
func (p *Protocol) resolveLogin(c *api.Call, scope dsv.Namespace) *api.Route {
	text, _ := p.Token(c.R.Header)
	if text == "" || scope.IsZero() {
		return c.Route
	}
	token := dsv.SecretOf([]byte(text))
	defer token.Wipe()
	if _, err := c.Gateway.Auth.Authenticate(c.Context(), token); err != nil {
		return c.Route
	}
	if mount, err := c.Gateway.Mounts.AppliedMount(scope); err == nil && mount.Version != 1 {
		return c.Route
	}
	return p.route(anyMethod, kv1)
}

// kv1Mount returns the enabled mount of version 1 in which scope lies, or the zero Mount. The holders confirm the
// result, unless the path has another route and this node knows of no such mount. So requests for version 2 cost no
// extra round trip.
func kv1Mount(c *api.Call, scope dsv.Namespace, hasRoute bool) (dsv.Mount, error) {
	if scope.IsZero() {
		return dsv.Mount{}, nil
	}
	if hasRoute {
		if known, err := c.Gateway.Mounts.AppliedMount(scope); err != nil || known.Version != 1 {
			return dsv.Mount{}, err
		}
	}
	if !c.Session.Can(gateway.BesideMount(scope)) {
		return dsv.Mount{}, nil
	}
	mount, err := c.Gateway.Mounts.MountOf(c.Context(), c.Session, scope)
	if mount.Version != 1 || mount.Disabled {
		return dsv.Mount{}, err
	}
	return mount, nil
}

// mountScope returns the longest prefix of a path that can be a mount. It is zero if there is none.
func mountScope(namespace, path string) dsv.Namespace {
	if isBuiltIn(path) {
		return dsv.Namespace{}
	}
	full := join(namespace, path)
	if t := parseTarget(namespace, path); t.endpoint != "" {
		full = t.mount
	}
	full = dsv.EscapeSegment(full[:min(len(full), dsv.MaxNamespace+1)])
	for {
		scope, err := dsv.ParseNamespace(full)
		last := strings.LastIndexByte(full, '/')
		if err == nil || last < 0 {
			return scope
		}
		full = full[:last]
	}
}

// appliedMount returns the enabled mount of the request as this node knows it, or the zero Mount.
func (c *call) appliedMount() (dsv.Mount, error) {
	scope := mountScope(vaultNamespace(c.R.Header), strings.TrimPrefix(c.R.URL.Path, prefix))
	if scope.IsZero() {
		return dsv.Mount{}, nil
	}
	return c.Gateway.Mounts.AppliedMount(scope)
}
