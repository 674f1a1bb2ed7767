package apitest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/api"
	v1 "github.com/dsvault/dsv/internal/node/api/v1"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Serve starts the smallest cluster on real time, and is ServeGateway for its first node.
func Serve(t testing.TB, change func(*api.Config)) *Node {
	t.Helper()
	c := core.New(t, core.Options{Nodes: 3, Quorum: dsv.Quorum{K: 2, N: 3, W: 3}})
	n := ServeGateway(t, api.GatewayOf(c.Nodes[0].Gateway), change)
	n.Cluster = c
	return n
}

// Token creates a token for verbs under prefixes, and returns its text once the node knows it.
func (n *Node) Token(verbs auth.Verb, prefixes ...string) string {
	text, _ := n.Cluster.Grant("test", verbs, prefixes...)
	n.awaitSettings()
	return string(text.Reveal())
}

// Revoke revokes the token with this text, and returns once the node knows that.
func (n *Node) Revoke(text string) {
	n.Cluster.RevokeToken(strings.Split(text, ".")[1])
	n.awaitSettings()
}

func (n *Node) awaitSettings() {
	n.Cluster.Nodes[0].Applied(commitlog.Control, n.Cluster.AppendBarrier(commitlog.Control))
}

// Writes returns how many writes have reached the log.
func (n *Node) Writes() int { return len(n.Cluster.Commits(0)) }

// Interceptor takes the place of each handler of the native protocol, so it sees only requests that their guard has
// admitted. It stages the answers that a healthy cluster does not give, and passes other requests to handle.
type Interceptor func(c *api.Call, handle func(*api.Call) error) error

// Intercept installs f from now on. A nil f removes it.
func (n *Node) Intercept(f Interceptor) {
	if f == nil {
		f = func(c *api.Call, handle func(*api.Call) error) error { return handle(c) }
	}
	n.interceptor.Store(&f)
}

// FailWith makes each handler of the native protocol return err.
func (n *Node) FailWith(err error) {
	n.Intercept(func(*api.Call, func(*api.Call) error) error { return err })
}

type intercepted struct {
	v1.Protocol
	node *Node
}

func (p intercepted) Routes() (routes []api.Route) {
	for _, route := range p.Protocol.Routes() {
		handle := route.Handle
		route.Handle = func(c *api.Call) error { return (*p.node.interceptor.Load())(c, handle) }
		routes = append(routes, route)
	}
	return routes
}

// Answer sends v as JSON, for an Interceptor.
func Answer(c *api.Call, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.Send(http.StatusOK, "application/json", body)
}
