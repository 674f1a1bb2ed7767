package peer

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// noNamespace stands in for the namespace of a request that has none. It selects the partition against whose stores the
// request is authenticated.
var noNamespace dsv.Namespace

// AuditCluster returns a client for the audit logs of all members, on behalf of a caller with a scope. Each member
// authenticates the caller itself. With the zero Proof a member only describes its audit chains, and accepts copies.
func (p *Peers) AuditCluster(proof Proof, scope audit.Scope) audit.Cluster {
	return auditCluster{peers: p, proof: proof, scope: scope}
}

type auditCluster struct {
	peers *Peers
	proof Proof
	scope audit.Scope
}

func (c auditCluster) Members() []dsv.NodeID { return c.peers.local.Load().Partitions.Config().Members }

func (c auditCluster) Removed() []dsv.NodeID { return c.peers.local.Load().Partitions.Config().Removed }

func (c auditCluster) HasOriginalStore(node dsv.NodeID) (original, known bool) {
	return c.peers.local.Load().Origins.HasOriginalStore(node)
}

func (c auditCluster) FirstWrite() (micros int64, known bool) {
	return c.peers.local.Load().Origins.FirstWrite()
}

func (c auditCluster) KeyOf(node dsv.NodeID) []byte {
	return c.peers.local.Load().Partitions.Config().KeyOf(node)
}

func (c auditCluster) Query(ctx context.Context, to dsv.NodeID, q *auditpb.Request) (_ *auditpb.Response, err error) {
	p := c.peers
	if to == p.self {
		return p.handleAudit(ctx, c.scope, q)
	}
	m := &wire.Audit{Request: wire.Marshal(q)}
	if c.proof.Signer != nil {
		m.Proof, err = p.proofFor(c.proof, noNamespace, to)
		if err != nil {
			return nil, err
		}
	}
	resp, err := p.pool.Call(ctx, to, kindAudit, wire.Marshal(m))
	if err != nil {
		return nil, err
	}
	response := new(auditpb.Response)
	if wire.Unmarshal(resp, response, audit.MaxElements) != nil {
		return nil, errMessage
	}
	return response, nil
}

func (p *Peers) handleAudit(ctx context.Context, scope audit.Scope, q *auditpb.Request) (*auditpb.Response, error) {
	if asked := q.GetHistory(); asked != nil {
		sum, err := p.local.Load().Origins.HistorySum(asked.GetCount(), asked.GetUntil())
		return &auditpb.Response{History: sum}, err
	}
	return p.audit.Serve(ctx, p.AuditCluster(Proof{}, audit.Scope{}), scope, q)
}

// maxConcurrentAudits bounds the concurrent queries of one member to this node's audit log.
const maxConcurrentAudits = 4

func (p *Peers) serveAudit(ctx context.Context, local *Local, from dsv.NodeID, req []byte) ([]byte, error) {
	m := new(wire.Audit)
	if wire.Unmarshal(req, m, 0) != nil {
		return nil, errMessage
	}
	var scope audit.Scope
	queue := string(from) + " heads" // Requests without a proof, such as for heads, have their own queue.
	if m.Proof != nil {
		caller, err := local.Holder.Authenticate(ctx, m.Proof, noNamespace)
		if err != nil {
			return nil, err
		}
		scope = audit.ScopeOf(caller)
		queue = string(from)
	}
	release, err := p.auditQueue.Acquire(ctx, queue, 1, maxConcurrentAudits)
	if err != nil {
		return nil, err
	}
	defer release()
	q := new(auditpb.Request)
	if wire.Unmarshal(m.Request, q, audit.MaxElements) != nil {
		return nil, errMessage
	}
	if part := q.GetPart(); part != nil {
		part.Sender = string(from)
	}
	response, err := p.handleAudit(ctx, scope, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(response), nil
}
