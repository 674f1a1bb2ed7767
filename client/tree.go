package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
)

// ListTree returns one page of the secrets in and below a namespace that the token may list, sorted by namespace and
// then by key. A page may be short or empty: continue until its Next is "".
//
// In end-to-end mode and at a node of release 0.6, it makes one request for each namespace.
func (c *Client) ListTree(ctx context.Context, o dsv.TreeOptions) (page dsv.Names, err error) {
	after, err := o.Start()
	if err != nil {
		return page, named(err, "list", o.Below)
	}
	if c.EndToEnd() { // Only the holders of a namespace can vouch for its list.
		return c.listEachNamespace(ctx, o, after)
	}
	q := newListCall(o.Below, "/v1/cluster/secrets", "prefix", &o.ListOptions)
	q.param("below", o.Below)
	a, err := c.fetch(ctx, q, &page)
	if lacksRoute(err) {
		return c.listEachNamespace(ctx, o, after)
	}
	for _, name := range page.Names {
		if _, err := dsv.ParsePath(name.Namespace, name.Key); err != nil || !dsv.LiesUnder(name.Namespace, o.Below) {
			return dsv.Names{}, q.malformed(err)
		}
	}
	page.Lag = a.lag
	page.Names = withLabels(page.Names, o.Labels)
	return page, err
}

// listEachNamespace builds a page of ListTree from the lists of single namespaces.
func (c *Client) listEachNamespace(ctx context.Context, o dsv.TreeOptions, after dsv.Path) (dsv.Names, error) {
	page := dsv.Names{Namespace: o.Below, Names: []dsv.Name{}}
	limit := cmp.Or(o.Limit, dsv.DefaultList)
	below, err := c.Namespaces(ctx, &dsv.ListOptions{
		Prefix:      o.Below,
		After:       after.NS.String(),
		Limit:       limit,
		Deleted:     o.Deleted || !o.ExpiresBy.IsZero(),
		Consistency: o.Consistency,
	})
	if err != nil {
		return page, err
	}
	if !after.Key.IsZero() && dsv.LiesUnder(after.NS.String(), o.Below) {
		below.Namespaces = slices.Insert(below.Namespaces, 0, after.NS.String())
	}
	o.MinPosition = nil // It is about one partition.
	for i, name := range below.Namespaces {
		ns, err := dsv.ParseNamespace(name)
		if err != nil || !dsv.LiesUnder(name, o.Below) {
			return page, (&call{op: "list", name: o.Below}).malformed(err)
		}
		o.Limit = limit - len(page.Names)
		o.After = ""
		if ns == after.NS {
			o.After = after.Key.String()
		}
		own, err := c.List(ctx, ns, &o.ListOptions)
		if err != nil {
			return page, err
		}
		for _, secret := range own.Names {
			secret.Namespace = name
			page.Names = append(page.Names, secret)
		}
		page.Lag = max(page.Lag, own.Lag)
		switch {
		case own.Next != "":
			page.Next = name + ":" + own.Next
			return page, nil
		case len(page.Names) >= limit && i+1 < len(below.Namespaces):
			page.Next = name
			return page, nil
		}
	}
	page.Next = below.Next
	return page, nil
}
