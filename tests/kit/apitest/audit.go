package apitest

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// This gateway's audit log is empty and complete. Its queries are checked and authorized like real ones.

var complete = dsv.AuditCoverage{
	Complete:           true,
	ReadsComplete:      true,
	Gaps:               []dsv.AuditGap{},
	Silent:             []dsv.NodeID{},
	Damaged:            []dsv.NodeID{},
	CompleteSince:      dsv.Time{Time: Epoch},
	ReadsCompleteSince: dsv.Time{Time: Epoch},
}

func (c *Gateway) AuditEvents(_ context.Context, s *gateway.Session, f dsv.AuditFilter, _ string, _ int) (dsv.AuditEvents, error) {
	return dsv.AuditEvents{Events: []dsv.AuditEvent{}, AuditCoverage: complete}, s.CheckAudit(f)
}

func (c *Gateway) AuditRecords(_ context.Context, s *gateway.Session, f dsv.AuditFilter, after string, _ int) (dsv.AuditRecords, error) {
	page := dsv.AuditRecords{Records: []dsv.AuditRecord{}, Cursor: after, Silent: []dsv.NodeID{}, Gaps: []dsv.AuditProblem{}}
	return page, s.CheckAudit(f)
}

func (c *Gateway) AuditReads(_ context.Context, s *gateway.Session, f dsv.AuditFilter, _ dsv.AuditGrouping) (dsv.AuditReads, error) {
	return dsv.AuditReads{Reads: []dsv.AuditUse{}, AuditCoverage: complete}, s.CheckAudit(f)
}

func (c *Gateway) AuditReaders(_ context.Context, s *gateway.Session, f dsv.AuditFilter) (dsv.AuditReaders, error) {
	return readers.Judge(dsv.AuditReaders{AuditCoverage: complete}), s.CheckAudit(f)
}

func (c *Gateway) AuditVerify(_ context.Context, s *gateway.Session) (dsv.AuditChains, error) {
	return dsv.AuditChains{Chains: []dsv.AuditChain{}}, s.Authorize(gateway.OnEverything(auth.Audit))
}

// RefusedCaller returns no caller, because this gateway remembers no expired or revoked token.
func (c *Gateway) RefusedCaller(dsv.Secret) audit.Caller { return audit.Caller{} }

// ExplainRefusal has one answer for all tokens.
func (c *Gateway) ExplainRefusal(dsv.Secret) string {
	return "this cluster does not know the token"
}
