package gateway

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Child returns what the client needs to make a child of its token.
func (h EndToEndSession) Child(_ context.Context, q e2e.Child) (terms e2e.ChildTerms, err error) {
	h.session.Recorder.Annotate(audit.Entry{Operation: dsv.AuditLogin, Detail: "child token"})
	level := h.server.partitions.Config().Level
	if err := level.CheckWritable(); err != nil {
		return terms, err
	}
	keeps := dsv.ChildRequest{Roles: q.Roles, Verbs: q.Verbs, Namespace: q.Namespace}
	if terms.Narrowing, err = h.session.Caller.Narrowing(keeps, level); err != nil {
		return terms, err
	}
	terms.Login = bearerOf(h.session.Caller.Narrowed(terms.Narrowing), h.session.Signer, h.session.Signer.Chain).Describe()
	terms.Login.TTL = 0 // It depends on this node's clock.
	terms.Restore, err = replica.Read(h.server.db, control.LastRestore)
	return terms, err
}

// Lookup describes the caller's token or one of its children.
func (h EndToEndSession) Lookup(ctx context.Context, q e2e.Token) (dsv.Identity, error) {
	found, err := h.server.logins.LookupToken(ctx, h.session, dsv.TokenRef{Accessor: q.Accessor})
	if err != nil {
		return dsv.Identity{}, err
	}
	return found.Identity(), nil
}

// Revoke stores at this node a revocation that the client has signed. It also succeeds for a child that is no longer valid.
func (h EndToEndSession) Revoke(ctx context.Context, q e2e.Token) (revoked bool, _ error) {
	ref := dsv.TokenRef{Accessor: q.Accessor}
	_, chain, err := h.server.logins.resolveTokenRef(h.session, ref)
	switch {
	case err != nil:
		return false, err
	case chain == nil:
		return false, errStaticToken
	}
	h.session.auditRevocation(chain)
	err = h.server.loginService.AcceptRevocation(ctx, chain, q.Revocation)
	switch {
	case dsv.KindOf(err) != dsv.KindUnauthenticated:
		return err == nil, err
	case h.server.logins.isExpiredOrInvalidated(ref, chain):
		return true, nil
	}
	return false, request.ErrNoToken
}
