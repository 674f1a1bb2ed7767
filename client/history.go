package client

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
)

// NamespaceHistory returns one page of the changes of a namespace, newest first and without values. It covers the keys
// on which the token has the rights list and history.
func (c *Client) NamespaceHistory(ctx context.Context, ns dsv.Namespace, o *dsv.HistoryOptions) (h dsv.NamespaceHistory, err error) {
	o = cmp.Or(o, &dsv.HistoryOptions{})
	q := newReadCall("history", http.MethodGet, ns.String(), nsURL(ns)+"/history")
	q.param("before", dsv.Time{Time: o.Before}.String())
	q.param("since", dsv.Time{Time: o.Since}.String())
	if o.Limit != 0 {
		q.param("limit", strconv.Itoa(o.Limit))
	}
	q.setConsistency(o.Consistency, o.MinPosition)
	h.Position, err = c.fetchHistory(ctx, q, &h)
	return h, err
}

// PlanRollback returns one page of the steps that would restore a namespace to its state at an earlier time. It changes
// nothing: pass the operations of the steps to [Client.Batch]. The token needs the rights list and history.
func (c *Client) PlanRollback(ctx context.Context, ns dsv.Namespace, o dsv.RollbackOptions) (p dsv.RollbackPlan, err error) {
	q := newReadCall("rollback", http.MethodGet, ns.String(), nsURL(ns)+"/rollback")
	q.param("at", dsv.Time{Time: o.At}.String())
	q.param("after", o.After)
	q.setConsistency(o.Consistency, o.MinPosition)
	p.Position, err = c.fetchHistory(ctx, q, &p)
	return p, err
}

// fetchHistory is fetch for the two routes above.
func (c *Client) fetchHistory(ctx context.Context, q *call, into any) (dsv.Position, error) {
	q.mayOverlap = false // A second node would take as long to read all versions.
	a, err := c.fetch(ctx, q, into)
	return a.position, err
}
