package survival

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

// cell is the state of one line, as it was written before one event. Its methods end the test at an error.
type cell struct {
	*site
	line      *line
	written   *event
	name      string // of its namespace, and of its tokens and other settings
	ns        dsv.Namespace
	tokens    map[string]dsv.Secret // what write leaves for read
	memo      string                // the same
	counter   counter
	passwords sync.Map // of a target of rotation
	before    string   // the answers
}

func newCell(s *site, l *line, name string, written *event) *cell {
	ns, err := dsv.ParseNamespace(name)
	s.must(err)
	return &cell{site: s, line: l, written: written, name: name, ns: ns, tokens: map[string]dsv.Secret{}}
}

func (c *cell) path(key string) dsv.Path {
	p, err := dsv.ParsePath(c.name, key)
	c.must(err)
	return p
}

// ok takes the results of a call that must succeed.
func (c *cell) ok(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%s, before %s: %v", c.line.name, c.written.name, err)
	}
}

// put writes one version for each value.
func (c *cell) put(key string, values ...string) {
	c.t.Helper()
	for _, value := range values {
		c.ok(c.api().Put(c.ctx, c.path(key), secret(value), nil))
	}
}

func secret(value string) dsv.Secret { return dsv.SecretOf([]byte(value)) }

// set signs and sends a setting, and returns its id.
func (c *cell) set(s *auth.Setting, err error) string {
	c.t.Helper()
	c.ok(nil, err)
	c.ok(nil, c.PutAdminSetting(c.ctx, c.api(), s))
	return s.GetId()
}

// reads asks for a token that may read the cell's namespace.
func (c *cell) reads() auth.TokenRequest {
	return auth.TokenRequest{Name: c.name, Prefixes: []string{c.name}, Verbs: []string{"read"}}
}

// answers returns what the line reads, if all nodes answer alike.
func (c *cell) answers() (string, error) {
	var first string
	for node := range c.Nodes() {
		r := &reader{cell: c, node: node}
		c.line.read(r)
		first = cmp.Or(first, r.text.String())
		if r.err != nil {
			return "", fmt.Errorf("%s gives no answer: %w", c.NodeID(node), r.err)
		}
		if r.text.String() != first {
			return "", fmt.Errorf("%s answers\n%s\nand %s\n%s", c.NodeID(0), first, c.NodeID(node), &r.text)
		}
	}
	return first, nil
}

// reader collects the answers of one node.
type reader struct {
	*cell
	node int
	text strings.Builder
	err  error // the first that is no verdict of the cluster
}

// api speaks to the reader's node alone.
func (r *reader) api() *client.Client { return r.nodes[r.node] }

// note adds an answer, or a refusal by its status and code.
func (r *reader) note(what string, answer any, err error) {
	if err == nil {
		text, isText := answer.(string)
		if !isText {
			encoded, _ := json.Marshal(answer)
			text = string(encoded)
		}
		fmt.Fprintf(&r.text, "%s: %s\n", what, strings.TrimSpace(text))
		return
	}
	status := dsv.KindOf(err).Status()
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		r.err = cmp.Or(r.err, fmt.Errorf("%s: %w", what, err))
	}
	fmt.Fprintf(&r.text, "%s: %d %s\n", what, status, dsv.CodeOf(err))
}

// get notes the answers of routes below the cell's namespace.
func (r *reader) get(routes ...string) {
	for _, route := range routes {
		_, body, err := r.api().Raw(r.ctx, client.RawRequest{Method: http.MethodGet, Path: "/v1/ns/" + r.name + "/" + route})
		r.note(route, string(body), err)
	}
}

// secrets notes all about some secrets: the live value, each of the first versions, the history and the metadata.
func (r *reader) secrets(versions int, keys ...string) {
	for _, key := range keys {
		route := "secrets/" + key
		r.get(route, route+"/versions", route+"/metadata")
		for version := 1; version <= versions; version++ {
			r.get(fmt.Sprintf("%s?version=%d", route, version))
		}
	}
	r.get("secrets?deleted=true")
}

// try notes for each of the cell's named tokens whether it reads the secret K, and as whom.
func (r *reader) try(names ...string) {
	for _, name := range names {
		as := r.clientOf(r.tokens[name], r.Endpoint(r.node))
		found, err := as.Get(r.ctx, r.path("K"), nil)
		r.note(name, "reads "+string(found.Value.Reveal()), err)
		who, err := as.WhoAmI(r.ctx)
		who.Protected = nil // Later cells add to them.
		r.note(name+" is", who, err)
		if dsv.KindOf(err) == dsv.KindUnauthenticated && r.line.lost != nil {
			r.note(name+" is told", dsv.AsError(err).Detail, nil)
		}
		as.Close()
	}
}
