package coordinator

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/store"
)

// List returns one page of the names of a namespace, all from one snapshot; o.Limit is set.
func (c *Coordinator) List(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error) {
	out := dsv.Names{Namespace: ns.String()}
	if err := s.Caller.AllowNamespace(auth.List, ns); err != nil {
		return out, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	p := c.rep.PartitionOf(ns)
	fresh, err := c.waitFresh(ctx, p, o.Consistency, o.MinPosition)
	if err == nil {
		out.Position, err = c.snapshot(ctx, ns, s.proof(auth.List), fresh, func(tx store.Txn) (match, error) {
			names, more, err := meta.List(tx, p, meta.ListQuery{NS: ns, Prefix: o.Prefix, After: o.After, Limit: o.Limit, Deleted: o.Deleted})
			out.Names, out.Next = make([]dsv.Name, len(names)), ""
			for i, n := range names {
				out.Names[i] = dsv.Name{Key: n.Key.String(), Version: n.Version, Deleted: !n.Live, Stolen: n.Stolen >= c.rep.Quorum().K-1}
			}
			if more {
				out.Next = names[len(names)-1].Key.String()
			}
			return match{}, err
		})
	}
	out.Lag = c.rep.Lag(p)
	return out, withOp(err, "list", ns.String())
}

// snapshot looks up something about a whole namespace, and returns the place in the log of the
// state where it found that. It is the newest state, which the holders confirm as for one secret;
// with fresh, this node's own is recent enough. lookup may be called more than once.
func (c *Coordinator) snapshot(ctx context.Context, ns dsv.Namespace, proof peer.Proof, fresh bool, lookup func(store.Txn) (match, error)) (dsv.Position, error) {
	r, err := c.read(ctx, &query{path: dsv.Path{NS: ns}, proof: proof, fresh: fresh, lookup: lookup})
	return r.position, err
}
