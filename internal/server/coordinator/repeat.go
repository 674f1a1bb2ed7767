package coordinator

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/server/txn"
	"github.com/dsvault/dsv/internal/store"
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

// KeyState is what has become of the request under an idempotency key.
type KeyState uint8

// The states of an idempotency key.
const (
	KeyOpen      KeyState = iota // no outcome is known
	KeyRejected                  // the log has rejected the request, and keeps that answer under the key
	KeyCommitted                 // the request has taken effect
)

// Answered returns the state of one of the caller's idempotency keys, as far as this node has applied the log.
func (c *Coordinator) Answered(s *Session, ns dsv.Namespace, key string) (KeyState, error) {
	first, ok, err := c.answered(&txn.Request{NS: ns, Caller: s.Caller.ID, IdempotencyKey: s.idempotencyKey(key)})
	if !ok {
		return KeyOpen, err
	}
	st, err := c.lookupTx(first)
	switch st.State {
	case meta.TxRejected:
		return KeyRejected, err
	case meta.TxCommitted:
		return KeyCommitted, err
	}
	return KeyOpen, err
}

// repeat answers a repeated request from the outcome of the first. Both must have the same operations, and
// the same values as far as the caller may read them and they can be read in time.
func (c *Coordinator) repeat(
	ctx context.Context, s *Session, req *txn.Request, first dsv.TxID,
) ([]dsv.Written, dsv.Position, error) {
	st, err := c.lookupTx(first)
	if err = cmp.Or(c.rep.Health().CanRead(first.Partition), err); err != nil { // The log may have lost that outcome.
		return nil, dsv.Position{}, err
	}
	if !slices.EqualFunc(st.Shapes, req.Ops, sameShape) {
		return nil, dsv.Position{}, errReused
	}
	if st.State == meta.TxRejected {
		return nil, dsv.Position{}, txn.Rejection(st, req)
	}
	for i, o := range req.Ops {
		path := dsv.Path{NS: req.NS, Key: o.Key}
		if o.Value.Reveal() == nil || i >= len(st.Results) || !s.Can(OnSecret(auth.Read, path)) {
			continue
		}
		if err := c.checkSameValue(ctx, s, path, st.Results[i].Version, o.Value); err != nil {
			return nil, dsv.Position{}, err
		}
	}
	pos := dsv.Position{Partition: first.Partition, Offset: st.DecidedOffset}
	return c.written(req, st, first, pos), pos, nil
}

// checkSameValue returns errReused if a version has another value. A version that cannot be read in time
// counts as the same, unless the caller's own limits were the cause.
func (c *Coordinator) checkSameValue(
	ctx context.Context, s *Session, path dsv.Path, version uint64, value dsv.Secret,
) error {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	got, err := c.read(ctx, &query{
		path:    path,
		by:      s,
		verb:    auth.Read,
		lookup:  c.stored(path, version),
		value:   true,
		fresh:   true,
		hold:    s.Hold,
		purpose: dsv.AuditCompare,
	})
	defer got.value.Wipe()
	switch {
	case dsv.KindOf(err) == dsv.KindTooMany:
		return err
	case err == nil && !got.value.Equal(value):
		return errReused
	}
	return nil
}

func sameShape(s *metapb.OpShape, o txn.Op) bool {
	sameTarget := s.GetKey() == o.Key.String() && s.GetKind() == o.Kind
	sameVersions := s.GetAll() == o.All && slices.Equal(s.GetVersions(), o.Versions)
	sameOptions := slices.Equal(s.GetOptions(), meta.OptionsSum(o.Options))
	return sameTarget && sameVersions && sameOptions && sameCondition(s.IfVersion, o.IfVersion)
}

func sameCondition(a, b *uint64) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

var errReused = &dsv.Error{
	Kind:   dsv.KindUnprocessable,
	Code:   dsv.CodeIdempotencyReuse,
	Field:  "Idempotency-Key",
	Detail: "was used for another request; use a new one",
}
