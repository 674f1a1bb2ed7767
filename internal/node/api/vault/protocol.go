package vault

import (
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

const tokenHeader = "X-Vault-Token"

// Protocol is Vault's protocol, for [api.Config.Protocols].
type Protocol struct {
	cluster   func() Cluster
	routes    []api.Route
	byPattern map[string][]api.Route
}

// New returns the protocol. cluster is called for public routes, also on a sealed node, and must not block.
func New(cluster func() Cluster) *Protocol {
	p := &Protocol{cluster: cluster, byPattern: map[string][]api.Route{}}
	p.routes = p.table()
	for _, route := range p.routes {
		p.byPattern[route.Pattern] = append(p.byPattern[route.Pattern], route)
	}
	return p
}

// Routes returns every route with its guard.
func (p *Protocol) Routes() []api.Route { return p.routes }

// route returns a row of the table, or nil.
func (p *Protocol) route(method, pattern string) *api.Route {
	routes := p.byPattern[pattern]
	for i := range routes {
		if routes[i].Method == method {
			return &routes[i]
		}
	}
	return nil
}

// Token returns the token of X-Vault-Token, or else the bearer token.
func (*Protocol) Token(h http.Header) (token string, sent bool) {
	values := h[tokenHeader]
	switch {
	case len(values) > 1:
		return "", false
	case len(values) == 1 && values[0] != "":
		return values[0], true
	}
	return api.BearerToken(h)
}

// ParsePath returns the secret, the folder or the mount that a request to a KV engine names.
func (*Protocol) ParsePath(c *api.Call) (dsv.Path, error) {
	t := requestTarget(c.R)
	if c.Route.Pattern == kv1 {
		t = kv1Target(vaultNamespace(c.R.Header), strings.TrimPrefix(c.R.URL.Path, prefix))
	}
	switch {
	case c.Route.Verbs == 0:
		return dsv.Path{}, nil
	case c.Route.Guard != api.Secret:
		ns, err := t.folder()
		return dsv.Path{NS: ns}, err
	case t.isFolder() && c.Route.Write:
		return dsv.Path{}, invalid("cannot write to a path ending in '/'")
	case t.isFolder():
		return dsv.Path{}, errNotFound
	}
	return t.secret()
}

// call is a request that has passed the pipeline.
type call struct {
	*api.Call
	protocol *Protocol
	warnings []string   // for the envelope
	lease    int64      // for the envelope, in seconds
	body     dsv.Secret // is wiped when the handler returns

	dropped dsv.Namespace // see droppedMount
}

// handler adapts handle to the pipeline.
func (p *Protocol) handler(handle func(*call) error) func(*api.Call) error {
	return func(request *api.Call) error {
		// A client that asks for wrapping may pass the response on, so it must not get a value or a token.
		if ttl := request.Header("X-Vault-Wrap-Ttl"); ttl != "" && ttl != "0" && ttl != "0s" {
			return invalid("DSV has no response wrapping: send the request without X-Vault-Wrap-TTL")
		}
		c := &call{Call: request, protocol: p}
		defer func() { c.body.Wipe() }()
		c.noticeDroppedMount()
		return handle(c)
	}
}

// wildcard returns what the * of the route's pattern stands for.
func (c *call) wildcard() string {
	return wildcard(c.Route.Pattern, prefix+c.protocol.locateRequest(c.R).path)
}

// namespace returns the client's namespace, from the header and from the path in front of sys/ or auth/.
func (c *call) namespace() string { return c.protocol.locateRequest(c.R).namespace }

func (c *call) warn(warning string) { c.warnings = append(c.warnings, warning) }
