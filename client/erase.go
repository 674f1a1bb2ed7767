package client

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/erase"
)

// eraseTime is how long a node may work on one request to erase.
const eraseTime = 50 * time.Second

// Erase purges all secrets of a namespace, also the deleted ones, with their rotation records, and removes its limits
// and its recorded layers. That cannot be undone. It is not atomic, and is safe to repeat.
//
// The token needs the rights list and destroy in and below ns, and update if there are limits or layers. Erase changes
// nothing if it finds a lock, an environment elsewhere that inherits from ns ([dsv.CodeInherited]), or secrets below ns
// that o does not include ([dsv.CodeNotEmpty]).
func (c *Client) Erase(ctx context.Context, ns dsv.Namespace, o *dsv.EraseOptions) (out dsv.Erased, err error) {
	const op = "erase"
	o = cmp.Or(o, &dsv.EraseOptions{})
	if ns.IsZero() {
		return out, named(dsv.Invalid("namespace", "is empty"), op, "")
	}
	if c.EndToEnd() {
		out, err = erase.Run(ctx, eraser{c}, ns, *o)
		return out, named(err, op, ns.String())
	}
	q := &call{op: op, name: ns.String(), method: http.MethodPost, url: nsURL(ns) + "/erase", header: http.Header{}}
	q.extraTime = eraseTime
	q.refusalsNotStored = true
	q.flag("recursive", o.Recursive)
	c.setWriteHeaders(q, nil)
	if _, err = c.fetch(ctx, q, &out); lacksRoute(err) {
		detail := "the node is too old to erase a namespace: upgrade it, or run dsvctl secret purge --recursive"
		return out, named(dsv.E(dsv.KindInvalid, dsv.CodeNoRoute, detail), op, q.name)
	}
	return out, err
}

// eraser is an end-to-end client's [erase.Cluster].
type eraser struct{ c *Client }

func (e eraser) AllowTree(ctx context.Context, ns dsv.Namespace, verbs ...string) error {
	return e.ask(ctx, ns, func(ctx context.Context, h extendedHolders) error { return h.AllowTree(ctx, ns, verbs) })
}

func (e eraser) CheckPurges(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	return e.ask(ctx, ns, func(ctx context.Context, h extendedHolders) error { return h.CheckPurges(ctx, ns, purges) })
}

func (e eraser) ask(ctx context.Context, ns dsv.Namespace, do func(context.Context, extendedHolders) error) error {
	_, err := atExtendedHolders(ctx, e.c, "erase", ns, func(ctx context.Context, h extendedHolders) (struct{}, error) {
		return struct{}{}, do(ctx, h)
	})
	return err
}

func (e eraser) Namespaces(ctx context.Context, o dsv.ListOptions) (dsv.Namespaces, error) {
	return e.c.Namespaces(ctx, &o)
}

func (e eraser) List(ctx context.Context, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error) {
	return e.c.List(ctx, ns, &o)
}

func (e eraser) Environments(ctx context.Context, o dsv.EnvironmentsOptions) (dsv.Environments, error) {
	return e.c.Environments(ctx, o)
}

func (e eraser) Limits(ctx context.Context, ns dsv.Namespace) (dsv.NamespaceLimits, error) {
	return e.c.Limits(ctx, ns, nil)
}

func (e eraser) Purge(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	err := e.ask(ctx, ns, func(ctx context.Context, h extendedHolders) error { return h.PurgeRecords(ctx, ns, purges) })
	if err != nil {
		return err
	}
	_, err = e.c.Batch(ctx, ns, purges, nil)
	return err
}

func (e eraser) RemoveLayers(ctx context.Context, ns dsv.Namespace) error {
	_, err := e.c.SetInherits(ctx, ns, dsv.InheritsRequest{Remove: true}, nil)
	return err
}

func (e eraser) SetLimits(ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange) error {
	_, err := e.c.SetLimits(ctx, ns, change, nil)
	return err
}
