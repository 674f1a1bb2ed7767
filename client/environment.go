package client

import (
	"cmp"
	"context"
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// maxEnvironmentURL is the longest URL that proxies commonly pass on.
const maxEnvironmentURL = 7 << 10

// Environment reads the secrets of a namespace and of the layers that it inherits from, all or none. A namespace that is
// no environment has only its own. The token needs the rights read and list on every layer, or read on o.Keys. Call
// Wipe on the result after use.
func (c *Client) Environment(ctx context.Context, ns dsv.Namespace, o *dsv.EnvironmentOptions) (dsv.Environment, error) {
	return c.environment(ctx, ns, *cmp.Or(o, &dsv.EnvironmentOptions{}), true)
}

// ListEnvironment is Environment without values, for which the right list is enough. It reports the keys that Environment
// would fail for as Faults. Where the client resolves the layers itself, a secret may have only its names, its version
// and its dates.
func (c *Client) ListEnvironment(ctx context.Context, ns dsv.Namespace, o *dsv.EnvironmentOptions) (dsv.Environment, error) {
	return c.environment(ctx, ns, *cmp.Or(o, &dsv.EnvironmentOptions{}), false)
}

// GetInherited reads one key of the environment p.NS. The Namespace of the result is the layer that has it. o.Keys is
// not used.
func (c *Client) GetInherited(ctx context.Context, p dsv.Path, o *dsv.EnvironmentOptions) (dsv.Found, error) {
	options := *cmp.Or(o, &dsv.EnvironmentOptions{})
	options.Keys = []dsv.Key{p.Key}
	env, err := c.environment(ctx, p.NS, options, true)
	if err != nil {
		return dsv.Found{}, err
	}
	found, err := layers.One(env)
	return found, named(err, "get", p.String())
}

func (c *Client) environment(ctx context.Context, ns dsv.Namespace, o dsv.EnvironmentOptions, values bool) (dsv.Environment, error) {
	route := "/environment-secrets"
	if values {
		route = "/environment"
	}
	q := newReadCall("environment", http.MethodGet, ns.String(), nsURL(ns)+route)
	q.param("inherits", layers.Join(o.Inherits))
	q.param("at", dsv.Time{Time: o.At}.String())
	q.flag("pinned", o.Pinned)
	q.setConsistency(o.Consistency, nil)
	var got struct {
		dsv.Environment
		Secrets []foundWire `json:"secrets"`
	}
	answered, err := c.askGateway(ctx, q, o.Inherits, o.Keys, &got)
	if !answered {
		env, err := c.resolveLayers(ctx, ns, o, values)
		return env, named(err, q.op, q.name)
	}
	got.Environment.Secrets = append([]dsv.Found{}, lists.Map(got.Secrets, foundWire.found)...)
	return got.Environment, err
}

// askGateway makes a call that has a gateway resolve layers. It reports false if the client must do that itself: in
// end-to-end mode, at a node that is too old, and for more than one request can carry.
func (c *Client) askGateway(ctx context.Context, q *call, inherits []dsv.Namespace, keys []dsv.Key, into any) (answered bool, _ error) {
	for _, layer := range inherits {
		if layer.IsZero() {
			return true, dsv.Invalid("inherits", "has an empty name")
		}
		if err := c.checkBeforeNamespace(&call{name: layer.String()}); err != nil {
			return true, err
		}
	}
	for _, key := range keys {
		if key.IsZero() {
			return true, dsv.Invalid("keys", "has an empty key")
		}
		if q.param("only", key.String()); len(q.url) > maxEnvironmentURL {
			return false, nil
		}
	}
	if c.EndToEnd() {
		return false, nil
	}
	_, err := c.fetch(ctx, q, into)
	return !lacksRoute(err) && dsv.CodeOf(err) != dsv.CodeTooLarge, err
}

// lacksRoute reports whether an error says that a node of release 0.6 does not know a route. Use it only for routes that
// give no other CodeNotFound. The cluster of such a node has recorded no environments.
func lacksRoute(err error) bool { return dsv.CodeOf(err) == dsv.CodeNotFound }

// named gives an error that the client has made itself the operation and the name that all others have.
func named(err error, op, name string) error {
	if e := dsv.AsError(err); e != nil && e.Op == "" {
		withName := *e
		withName.Op = op
		withName.Path = name
		return &withName
	}
	return err
}

// WatchEnvironment waits some seconds for a change in any layer of a namespace, or of its list of layers. Begin without
// a cursor, which returns at once, read the environment after that, and then pass the Cursor of the previous result.
// After KindGone, begin again. inherits is as in [dsv.EnvironmentOptions]. The token needs the right watch on each layer.
func (c *Client) WatchEnvironment(
	ctx context.Context, ns dsv.Namespace, inherits []dsv.Namespace, cursor string,
) (got dsv.EnvironmentChanges, err error) {
	q := newWatchCall(ns.String(), nsURL(ns)+"/environment-watch")
	q.header["Accept"] = []string{"application/json"}
	q.param("inherits", layers.Join(inherits))
	q.param("cursor", cursor)
	if answered, err := c.askGateway(ctx, q, inherits, nil, &got); answered {
		return got, err
	}
	got, err = layers.Watch(ctx, c.newLayerSource(dsv.EnvironmentOptions{}, false), ns, inherits, cursor)
	return got, named(err, q.op, q.name)
}

// Inheritance returns what a namespace has recorded about its layers. Of the options, only Consistency and MinPosition
// are used. The token needs any right in the namespace.
func (c *Client) Inheritance(ctx context.Context, ns dsv.Namespace, o *dsv.ReadOptions) (record dsv.Inheritance, err error) {
	q := newReadCall("inherits", http.MethodGet, ns.String(), nsURL(ns)+"/inherits")
	o = cmp.Or(o, &dsv.ReadOptions{})
	q.setConsistency(o.Consistency, o.MinPosition)
	if _, err = c.fetch(ctx, q, &record); lacksRoute(err) {
		return dsv.Inheritance{Namespace: ns, Inherits: []dsv.Namespace{}}, nil
	}
	return record, err
}

// SetInherits sets or removes the list of namespaces that ns inherits from. The token needs the right update on all in
// and below ns, and read on every layer. It fails with [dsv.CodeReadersLockedOut] while a reader of ns may not read a
// new layer. In end-to-end mode, a dry run does not check that. Unless ns is new, it fails with [dsv.CodeUnusedLayer] for
// a layer that has never had a secret and is no environment. Of the options, only IdempotencyKey is used.
func (c *Client) SetInherits(ctx context.Context, ns dsv.Namespace, r dsv.InheritsRequest, o *WriteOptions) (out dsv.InheritsResult, err error) {
	const op = "set inherits"
	if err := layers.CheckRequest(ns, r); err != nil {
		return out, named(err, op, ns.String())
	}
	if c.EndToEnd() {
		return c.setInheritsAtHolders(ctx, ns, r, *cmp.Or(o, &WriteOptions{}))
	}
	q := &call{op: op, name: ns.String(), method: http.MethodPut, url: nsURL(ns) + "/inherits", header: http.Header{}, read: r.DryRun}
	q.flag("dry_run", r.DryRun)
	if !r.DryRun {
		c.setWriteHeaders(q, o)
	}
	if r.Remove {
		q.method = http.MethodDelete
	} else {
		q.setJSONBody(map[string]any{"inherits": append([]dsv.Namespace{}, r.Inherits...)})
	}
	switch _, err = c.fetch(ctx, q, &out); {
	case lacksRoute(err):
		return out, named(dsv.Invalid("inherits", "needs format level 9: upgrade all nodes, then run dsvctl log upgrade"), op, q.name)
	case r.DryRun && dsv.CodeOf(err) == dsv.CodeTooLarge:
		return layers.Plan(ctx, c.newLayerSource(dsv.EnvironmentOptions{}, false), ns, r)
	}
	return out, err
}

func (c *Client) setInheritsAtHolders(ctx context.Context, ns dsv.Namespace, r dsv.InheritsRequest, o WriteOptions) (dsv.InheritsResult, error) {
	atHolders := func(r dsv.InheritsRequest) (dsv.InheritsResult, error) {
		return atExtendedHolders(ctx, c, "set inherits", ns, func(ctx context.Context, h extendedHolders) (dsv.InheritsResult, error) {
			return layers.Result(ns, r), h.SetInherits(ctx, ns, r, o)
		})
	}
	trial := r
	trial.DryRun = true
	if out, err := atHolders(trial); err != nil {
		return out, err
	}
	src := c.newLayerSource(dsv.EnvironmentOptions{}, false)
	src.allowsUnprotected = true // This may be the request that takes such a layer out.
	if r.DryRun {
		return layers.Plan(ctx, src, ns, r)
	}
	if err := layers.CheckInUse(ctx, src, ns, r.Inherits); err != nil {
		return dsv.InheritsResult{}, named(err, "set inherits", ns.String())
	}
	return atHolders(r)
}

// Environments returns the recorded environments that the token may list.
func (c *Client) Environments(ctx context.Context, o dsv.EnvironmentsOptions) (list dsv.Environments, err error) {
	q := newReadCall("list environments", http.MethodGet, cmp.Or(o.Layer.String(), o.Below), "/v1/cluster/environments")
	q.param("below", o.Below)
	q.param("layer", o.Layer.String())
	if _, err = c.fetch(ctx, q, &list); lacksRoute(err) {
		return dsv.Environments{Environments: []dsv.Inheritance{}}, nil
	}
	return list, err
}

// Effect says what a change in a namespace will do to the environments that have it as a layer: which values it
// overrides or uncovers, and which reads will fail. It changes nothing. The token needs any right in the namespace.
func (c *Client) Effect(ctx context.Context, ns dsv.Namespace, change dsv.PlannedChange) (effect dsv.Effect, err error) {
	q := newReadCall("effect", http.MethodGet, ns.String(), nsURL(ns)+"/effect")
	q.param("op", string(change.Op))
	q.param("moved_to", change.MovedTo.String())
	if len(change.Unrecorded) == 0 {
		if answered, err := c.askGateway(ctx, q, nil, change.Keys, &effect); answered {
			return effect, err
		}
	}
	users, err := c.Environments(ctx, dsv.EnvironmentsOptions{Layer: ns})
	if err != nil {
		return effect, err
	}
	effect, err = layers.Effect(ctx, c.newLayerSource(dsv.EnvironmentOptions{}, false), ns, change, users)
	return effect, named(err, q.op, q.name)
}
