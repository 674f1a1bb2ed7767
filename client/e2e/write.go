package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// metaOf returns the request.Meta of a write. It generates no idempotency key, since the client retries only when it
// knows that nothing took effect.
func metaOf(o client.WriteOptions) request.Meta {
	return request.Meta{RequestID: rand.Text(), IdempotencyKey: o.IdempotencyKey, RequestedAt: o.RequestedAt}
}

// deferToHolders allows everything, since the holders check the caller's rights.
func deferToHolders(auth.Verb, dsv.Path) error { return nil }

func (s *session) Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, o client.WriteOptions) (dsv.Written, error) {
	return s.write(ctx, ns, op, metaOf(o))
}

func (s *session) write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error) {
	if err := cmp.Or(request.CheckFieldsOf(op), request.CheckWrite(ns, op, m, deferToHolders)); err != nil {
		return dsv.Written{}, err
	}
	result, err := s.change(ctx, ns, []dsv.Op{op}, m)
	if err != nil {
		return dsv.Written{}, err
	}
	return result.Written[0], nil
}

func (s *session) Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, o client.WriteOptions) (dsv.BatchResult, error) {
	return s.batch(ctx, ns, ops, metaOf(o))
}

func (s *session) batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error) {
	if len(ops) > dsv.MaxBatchOps {
		return dsv.BatchResult{}, request.BatchTooLarge(fmt.Sprintf("are more than %d", dsv.MaxBatchOps))
	}
	for i, op := range ops {
		if err := request.CheckFieldsOf(op); err != nil {
			return dsv.BatchResult{}, dsv.AtIndex(err, i+1)
		}
	}
	if err := request.CheckBatch(ns, ops, m, deferToHolders); err != nil {
		return dsv.BatchResult{}, err
	}
	if ops[0].Kind == dsv.OpGet {
		results, err := s.read(ctx, ns, request.QueriesOf(ops), dsv.Strict)
		if err != nil {
			return dsv.BatchResult{}, err
		}
		return request.BatchOf(ns, ops, results)
	}
	return s.change(ctx, ns, ops, m)
}

// change carries out checked operations in one transaction.
func (s *session) change(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error) {
	limited := lists.FilterMap(ops, func(op dsv.Op) (dsv.Path, bool) {
		return dsv.Path{NS: ns, Key: op.Key}, op.Metadata != nil && op.Metadata.MaxVersions != nil
	})
	author, err := s.authorIn(ctx, ns, limited)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	t := &transaction{s: s, Write: request.NewWrite(author, ns, ops, m), requestedOps: ops, key: m.IdempotencyKey}
	if slices.ContainsFunc(ops, request.IsRemoval) {
		return t.remove(ctx)
	}
	return t.run(ctx)
}

func (s *session) SetLimits(ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange, o client.WriteOptions) (dsv.NamespaceLimits, error) {
	m := metaOf(o)
	if err := cmp.Or(m.Validate(), request.CheckLimits(change)); err != nil {
		return dsv.NamespaceLimits{}, err
	}
	author, err := s.authorIn(ctx, ns, []dsv.Path{{NS: ns}})
	if err != nil {
		return dsv.NamespaceLimits{}, err
	}
	t := &transaction{s: s, Write: request.NewWrite(author, ns, nil, m), key: m.IdempotencyKey}
	t.Ops = []request.Op{author.SetLimits(ns, change)}
	if _, err := t.run(ctx); err != nil {
		return dsv.NamespaceLimits{}, err
	}
	limits := t.verdict.Limits
	limits.Position = t.verdict.Position()
	return limits, nil
}

// authorIn returns the author of a write in ns that sets max_versions on the limited paths. The author knows on which
// of them the caller has the verb destroy.
func (s *session) authorIn(ctx context.Context, ns dsv.Namespace, limited []dsv.Path) (author request.Author, err error) {
	if _, err := dsv.ParseNamespace(ns.String()); err != nil {
		return author, err
	}
	author = s.author
	author.MayDestroy, err = s.allowed(ctx, auth.Destroy, limited)
	return author, err
}
