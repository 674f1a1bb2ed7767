package coordinator

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/txn"
)

// answered finds the transaction that answered the request's idempotency key,
// in what this node has applied. An outcome is final, so finding it is enough;
// not finding it decides nothing.
func (c *Coordinator) answered(req *txn.Request) (first dsv.TxID, ok bool, err error) {
	if req.IdempotencyKey == "" {
		return first, false, nil
	}
	err = c.rep.View(func(tx store.Txn) error {
		first, ok, err = meta.LookupIdempotencyKey(tx, c.rep.PartitionOf(req.NS), req.NS, req.Caller, req.IdempotencyKey)
		return err
	})
	return first, ok, err
}

// Answered returns what became of the request under an idempotency key, as far as this node has applied the log.
func (c *Coordinator) Answered(s *Session, ns dsv.Namespace, key string) (meta.TxState, error) {
	first, ok, err := c.answered(&txn.Request{NS: ns, Caller: s.Caller.ID, IdempotencyKey: key})
	if !ok {
		return meta.TxNone, err
	}
	st, err := c.lookupTx(first)
	return st.State, err
}

// repeat answers a repetition from the kept outcome. It must have the same
// operations (the log compares their shape) with the same values, as far as
// the caller may read them and they can be rebuilt.
func (c *Coordinator) repeat(ctx context.Context, s *Session, req *txn.Request, first dsv.TxID) ([]dsv.Written, dsv.Position, error) {
	st, err := c.lookupTx(first)
	if err = cmp.Or(c.rep.Usable(first.Partition), err); err != nil { // the log may have lost that outcome
		return nil, dsv.Position{}, err
	}
	if !slices.EqualFunc(st.Shapes, req.Ops, sameShape) {
		return nil, dsv.Position{}, errReused
	}
	if st.State == meta.TxRejected {
		return nil, dsv.Position{}, txn.Rejection(st, req)
	}
	for i, o := range req.Ops {
		if o.Value.Reveal() == nil || s.Caller.Allow(auth.Read, req.NS, o.Key) != nil || i >= len(st.Results) {
			continue
		}
		path := dsv.Path{NS: req.NS, Key: o.Key}
		short, cancel := context.WithTimeout(ctx, compareTimeout)
		got, err := c.read(short, &query{path: path, by: s, verb: auth.Read, value: true, fresh: true, hold: s.Hold,
			lookup: c.version(path, dsv.ReadOptions{Version: st.Results[i].Version})})
		cancel()
		if dsv.KindOf(err) == dsv.KindTooMany {
			return nil, dsv.Position{}, err
		}
		same := err != nil || got.value.Equal(o.Value)
		got.value.Wipe()
		if !same {
			return nil, dsv.Position{}, errReused
		}
	}
	pos := dsv.Position{Partition: first.Partition, Offset: st.DecidedOffset}
	return results(req.NS, st, first, pos), pos, nil
}

func sameShape(s *metapb.OpShape, o txn.Op) bool {
	return s.GetKey() == o.Key.String() && s.GetKind() == o.Kind && s.GetAll() == o.All && slices.Equal(s.GetVersions(), o.Versions) &&
		(s.IfVersion == nil) == (o.IfVersion == nil) && (o.IfVersion == nil || *s.IfVersion == *o.IfVersion)
}

var errReused = &dsv.Error{Kind: dsv.KindUnprocessable, Code: dsv.CodeIdempotencyReuse, Field: "Idempotency-Key",
	Detail: "was used for another request; use a new one"}
