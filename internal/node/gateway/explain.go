package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
)

// WhoCanAccess returns one page of the bindings and tokens that have a right to a secret, whether it exists or not.
// Pass next as after to get the next page; it is "" on the last one.
func (a *AccessAdmin) WhoCanAccess(_ context.Context, s *Session, path dsv.Path, after string) (_ []dsv.Rights, next string, _ error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Path: knownPrefix(a.db, a.partitions, path), Detail: "who has access"})
	if err := a.authorizeAndReserve(s, 4*policyPageSize); err != nil {
		return nil, "", err
	}
	list := []dsv.Rights{}
	page := new(policyPage)
	for cursor, rights := range a.partitions.Tokens().WhoCanAccess(path, after, time.Now().UnixMicro()) {
		rights = a.withProtection(rights, path)
		if len(rights.Verbs) == 0 {
			continue
		}
		if addToPage(page, &list, cursor, func() dsv.Rights { return rights }); page.next != "" {
			break
		}
	}
	return list, page.next, nil
}

// Explain says what a subject may do with a secret, whether it exists or not. Any caller may ask about itself.
func (a *AccessAdmin) Explain(_ context.Context, s *Session, path dsv.Path, who dsv.Subject) (dsv.Rights, error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Path: knownPrefix(a.db, a.partitions, path), Detail: "rights"})
	if err := a.freshness.CheckIsolation(); err != nil {
		return dsv.Rights{}, err
	}
	if err := s.Charge(4 * policyPageSize); err != nil {
		return dsv.Rights{}, err
	}
	if who != (dsv.Subject{}) {
		if err := s.Authorize(OnCluster()); err != nil {
			return dsv.Rights{}, err
		}
		rights, err := a.partitions.Tokens().Explain(who, path, time.Now().UnixMicro())
		return a.withProtection(rights, path), err
	}
	rights := auth.Explain(s.Caller, path)
	narrows := func(l auth.Link) bool { return !l.Narrowing.IsZero() }
	if chain := s.Signer.Chain; chain != nil && slices.ContainsFunc(chain.Links, narrows) {
		rights.Notes = append(rights.Notes, "this child token has only some of its parent's roles or rights")
	}
	return a.withProtection(rights, path), nil
}

// withProtection removes from an explanation the verbs that a protected prefix refuses.
func (a *AccessAdmin) withProtection(rights dsv.Rights, path dsv.Path) dsv.Rights {
	if !a.partitions.Protected().Covers(path.NS.String()) {
		return rights
	}
	return a.partitions.Tokens().UnderProtection(rights)
}
