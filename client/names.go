package client

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/dsvault/dsv"
)

// List returns one page of the names of the secrets in a namespace.
func (c *Client) List(ctx context.Context, ns dsv.Namespace, o *dsv.ListOptions) (n dsv.Names, err error) {
	a, err := c.fetch(ctx, newListCall(ns.String(), nsURL(ns)+"/secrets", "prefix", o), &n)
	n.Position, n.Lag, n.Level = a.position, a.lag, levelIn(a.header)
	if o != nil {
		n.Names = withLabels(n.Names, o.Labels)
	}
	return n, err
}

// withLabels keeps the names that match. A node reads a label that has a comma or an operator as a selector too, which
// may match more.
func withLabels(names []dsv.Name, labels dsv.Labels) []dsv.Name {
	return slices.DeleteFunc(names, func(name dsv.Name) bool { return !name.Labels.Match(labels) })
}

// Namespaces returns one page of the namespaces that have secrets and that the token may list. With o.Prefix, it
// returns only that namespace and those below it.
func (c *Client) Namespaces(ctx context.Context, o *dsv.ListOptions) (n dsv.Namespaces, err error) {
	_, err = c.fetch(ctx, newListCall("", "/v1/ns", "below", o), &n)
	return n, err
}

func newListCall(name, url, prefix string, o *dsv.ListOptions) *call {
	q := newReadCall("list", http.MethodGet, name, url)
	o = cmp.Or(o, &dsv.ListOptions{})
	q.param(prefix, o.Prefix)
	q.param("after", o.After)
	if o.Limit != 0 {
		q.param("limit", strconv.Itoa(o.Limit))
	}
	q.flag("deleted", o.Deleted)
	q.flag("sync_marks", o.SyncMarks)
	q.flag("last_change", o.LastChange)
	q.flag("history", o.History)
	q.param("expires_by", dsv.Time{Time: o.ExpiresBy}.String())
	for name, value := range o.Labels.All() {
		q.param("label", name+"="+value)
	}
	q.setConsistency(o.Consistency, o.MinPosition)
	return q
}

// Changes waits some seconds for secrets of a namespace to change after from, and returns their names. Call it in a
// loop, each time with the Position of the previous result. Begin with nil, which returns at once, and read the secrets
// after that. After KindGone, begin again with nil. The token needs the right watch.
//
// Changes misses a secret that expires between two calls. [Client.Watch] does not.
func (c *Client) Changes(ctx context.Context, ns dsv.Namespace, prefix string, from *dsv.Position) (dsv.Changes, error) {
	if from == nil {
		return c.Watch(ctx, ns, prefix, nil)
	}
	return c.Watch(ctx, ns, prefix, &dsv.Changes{Position: *from})
}

// Watch is like Changes, but takes the whole previous result, or nil at first. It reports every expiry.
func (c *Client) Watch(ctx context.Context, ns dsv.Namespace, prefix string, before *dsv.Changes) (got dsv.Changes, err error) {
	q := newWatchCall(ns.String(), nsURL(ns)+"/watch")
	q.header["Accept"] = []string{"application/json"}
	q.param("prefix", prefix)
	if before != nil {
		q.param("from", before.Position.String())
		q.header["Dsv-As-Of"] = []string{before.AsOf.String()}
	}
	a, err := c.fetch(ctx, q, &got)
	got.Position = a.position
	return got, err
}

// WatchTree is Watch for a namespace and all below it, including those that do not exist yet; "" stands for all
// namespaces. Begin without a cursor, which returns at once, and then pass the Cursor of the previous result.
func (c *Client) WatchTree(ctx context.Context, below, cursor string) (got dsv.TreeChanges, err error) {
	q := newWatchCall(below, "/v1/ns/watch")
	q.param("below", below)
	q.param("cursor", cursor)
	_, err = c.fetch(ctx, q, &got)
	return got, err
}

// newWatchCall returns a long poll: the node responds once something has changed.
func newWatchCall(name, url string) *call {
	q := newReadCall("watch", http.MethodGet, name, url)
	q.mayOverlap = false
	return q
}
