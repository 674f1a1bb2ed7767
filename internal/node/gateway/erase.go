package gateway

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/erase"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Erase purges the secrets of a namespace, and removes its layers and limits, all with the caller's rights.
func (sec *Secrets) Erase(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.EraseOptions, m Meta) (dsv.Erased, error) {
	out, err := erase.Run(ctx, sec.eraserFor(s, m), ns, o)
	if dsv.CodeOf(err) == dsv.CodeLocked { // The caller may read the limits, and so may learn of the lock.
		explained := *dsv.AsError(err)
		explained.Err = auth.ErrExplained
		err = &explained
	}
	return out, request.WithOp(err, "erase", ns.String())
}

// eraser is a gateway's [erase.Cluster].
type eraser struct {
	secrets *Secrets
	session *Session
	meta    Meta
}

func (sec *Secrets) eraserFor(s *Session, m Meta) eraser {
	return eraser{sec, s, Meta{RequestID: m.RequestID}} // One idempotency key cannot serve several transactions.
}

func (e eraser) AllowTree(_ context.Context, ns dsv.Namespace, names ...string) error {
	verbs, err := auth.ParseVerbs(names)
	if err != nil {
		return err
	}
	return e.session.Authorize(OnWholeTree(verbs, auth.PrefixOf(ns)))
}

func (e eraser) CheckPurges(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	return e.secrets.checkRemove(ctx, e.session, ns, purges)
}

func (e eraser) Namespaces(ctx context.Context, o dsv.ListOptions) (dsv.Namespaces, error) {
	return e.secrets.Namespaces(ctx, e.session, o)
}

func (e eraser) List(ctx context.Context, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error) {
	return e.secrets.List(ctx, e.session, ns, o)
}

func (e eraser) Environments(ctx context.Context, o dsv.EnvironmentsOptions) (dsv.Environments, error) {
	return e.secrets.Environments(ctx, e.session, o)
}

func (e eraser) Limits(ctx context.Context, ns dsv.Namespace) (dsv.NamespaceLimits, error) {
	return e.secrets.Limits(ctx, e.session, ns, dsv.ReadOptions{Consistency: dsv.Local})
}

func (e eraser) Purge(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error {
	if err := request.PurgeRecords(ctx, remover{e.secrets, e.session, e.meta.RequestID}, ns, purges); err != nil {
		return err
	}
	_, err := e.secrets.Batch(ctx, e.session, ns, purges, e.meta)
	return err
}

func (e eraser) RemoveLayers(ctx context.Context, ns dsv.Namespace) error {
	_, err := e.secrets.SetInherits(ctx, e.session, ns, dsv.InheritsRequest{Remove: true}, e.meta)
	return err
}

func (e eraser) SetLimits(ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange) error {
	_, err := e.secrets.SetLimits(ctx, e.session, ns, change, e.meta)
	return err
}
