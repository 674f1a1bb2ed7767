package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// remove is run for a transaction that purges or destroys. Only such a one has to do with moves and rotation records.
func (t *transaction) remove(ctx context.Context) (_ dsv.BatchResult, err error) {
	s, ns, ops := t.s, t.NS, t.requestedOps
	for i, op := range t.Ops {
		if op.Options.GetMovedTo() == nil {
			continue
		}
		move := e2e.Move{From: e2e.NameOf(t.Path(i)), Options: op.Options}
		if op.Options.MovedTo, err = agreed[*metapb.Copy](ctx, s, dsv.Namespace{}, post(e2e.PathCopy, move)); err != nil {
			return dsv.BatchResult{}, err
		}
	}

	r, err := s.removerFor(ctx, ns, ops)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	isDenied := func(op dsv.Op) bool {
		return request.IsRemoval(op) && !r.rights[dsv.Path{NS: ns, Key: op.Key}].Has(auth.Destroy)
	}
	if slices.ContainsFunc(ops, isDenied) {
		return t.run(ctx) // The holders refuse it, in the words of a gateway.
	}
	return request.Remove(ctx, r, ns, ops, func() (dsv.BatchResult, error) { return t.run(ctx) })
}

func (s *session) CheckPurges(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	r, err := s.removerFor(ctx, ns, purges)
	if err != nil {
		return err
	}
	return request.CheckRemove(ctx, r, ns, purges)
}

func (s *session) PurgeRecords(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	r, err := s.removerFor(ctx, ns, purges)
	if err != nil {
		return err
	}
	return request.PurgeRecords(ctx, r, ns, purges)
}

// removerFor gets, in one query, the rights that most removals need: those on each secret, and on the default path of
// its record.
func (s *session) removerFor(ctx context.Context, ns dsv.Namespace, ops []dsv.Op) (remover, error) {
	secrets := lists.FilterMap(ops, func(op dsv.Op) (dsv.Path, bool) { return dsv.Path{NS: ns, Key: op.Key}, request.IsRemoval(op) })
	records := lists.FilterMap(secrets, func(secret dsv.Path) (dsv.Path, bool) {
		record, err := attachment.RotationRecordUnder(attachment.DefaultRoot, secret)
		return record, err == nil
	})
	r := remover{s, map[dsv.Path]auth.Verb{}}
	return r, r.learnRights(ctx, slices.Concat(secrets, records)...)
}

// remover is an end-to-end client's [request.Remover]. It sees only what the caller may see.
type remover struct {
	s      *session
	rights map[dsv.Path]auth.Verb
}

// learnRights adds to r.rights the paths that it lacks.
func (r remover) learnRights(ctx context.Context, paths ...dsv.Path) error {
	paths = slices.DeleteFunc(paths, func(p dsv.Path) bool {
		_, known := r.rights[p]
		return known
	})
	for some := range slices.Chunk(paths, e2e.MaxReadQueries) {
		verbs, err := r.s.rights(ctx, some)
		if err != nil {
			return err
		}
		for i, p := range some {
			r.rights[p] = verbs[i]
		}
	}
	return nil
}

func (r remover) Describe(ctx context.Context, p dsv.Path) (request.Description, error) {
	if err := r.learnRights(ctx, p); err != nil {
		return request.Description{}, err
	}
	secrets := namespaceURL(p.NS) + "/secrets"
	switch {
	case r.rights[p].Has(auth.History):
		var metadata dsv.Metadata
		err := r.s.queryJSON(ctx, secrets+"/"+url.PathEscape(p.Key.String())+"/metadata", &metadata)
		if dsv.KindOf(err) == dsv.KindNotFound {
			return request.Description{}, nil
		}
		return request.Description{Exists: true, Labels: metadata.Labels}, err
	case r.rights[p].Has(auth.List):
		var page dsv.Names
		err := r.s.queryJSON(ctx, secrets+"?deleted=true&limit=1&prefix="+url.QueryEscape(p.Key.String()), &page)
		if err != nil || len(page.Names) == 0 || page.Names[0].Key != p.Key.String() {
			return request.Description{}, err
		}
		return request.Description{Exists: true, Labels: page.Names[0].Labels}, nil
	}
	return request.Description{Hidden: true}, nil
}

// CheckPurge also refuses a hidden secret, since that may not be a rotation record at all.
func (r remover) CheckPurge(ctx context.Context, p dsv.Path) error {
	if err := r.learnRights(ctx, p); err != nil {
		return err
	}
	verbs := r.rights[p]
	if isVisible := verbs.Has(auth.List) || verbs.Has(auth.History); !isVisible || !verbs.Has(auth.Destroy) {
		return request.ErrHiddenRecord
	}
	// A lock that this query cannot show is enforced by the holders anyway.
	var limits dsv.NamespaceLimits
	if r.s.queryJSON(ctx, namespaceURL(p.NS)+"/limits", &limits) == nil && limits.Effective.NoDestroy {
		return dsv.E(dsv.KindDenied, dsv.CodeLocked, "its namespace is locked")
	}
	return nil
}

func (r remover) Purge(ctx context.Context, p dsv.Path) error {
	_, err := r.s.Write(ctx, p.NS, dsv.Op{Kind: dsv.OpPurge, Key: p.Key}, client.WriteOptions{})
	return err
}

func namespaceURL(ns dsv.Namespace) string { return "/v1/ns/" + url.PathEscape(ns.String()) }

// queryJSON is Query for an answer that is decoded into v.
func (s *session) queryJSON(ctx context.Context, target string, v any) error {
	_, body, err := s.Query(ctx, target, http.Header{})
	if err == nil && json.Unmarshal(body, v) != nil {
		return errAgreedMalformed
	}
	return err
}
