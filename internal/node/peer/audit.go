package peer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// fetch reads shards from the local replica, and writes an audit record for each. It is the only way in which a shard
// gets to a reader, also if this node is the gateway. If the audit records cannot be written, the response has no
// shard, but still reports what this holder knows of the newest state.
func (p *Peers) fetch(
	ctx context.Context, local *Local, q replica.FetchRequest, caller audit.Caller, gateway dsv.NodeID,
) (replica.FetchResponse, error) {
	a, err := local.Shards.Fetch(ctx, q)
	if err != nil {
		return a, err
	}
	entryOf := func(ref state.ShardRef) audit.Entry {
		return audit.Entry{
			Operation: dsv.AuditRead,
			Caller:    caller,
			Path:      ref.Path,
			Set:       ref.Set,
			Version:   ref.Version,
			GivenTo:   gateway,
		}
	}
	given := slices.Grow(make([]audit.Entry, 0, 1), len(a.Batch)) // A single entry stays on the stack.
	if len(a.Shard) > 0 {
		given = append(given, entryOf(state.ShardRef{Path: q.Path, Version: q.Version, Set: q.Set}))
	}
	for i, shard := range a.Batch {
		if len(shard) > 0 {
			given = append(given, entryOf(q.Batch[i]))
		}
	}
	if p.Audit.Record(given...) != nil {
		a.Wipe()
		a.State = state.ShardNotAsked
	}
	return a, nil
}

// auditRepair writes an audit record with the number of parts that another node gets for its repair. The repair goes on
// even if the audit record cannot be written.
func (p *Peers) auditRepair(to dsv.NodeID, parts []*replica.RepairPart) {
	n := lists.Count(parts, func(part *replica.RepairPart) bool { return len(part.GetPart()) > 0 })
	if n > 0 {
		_ = p.Audit.Record(audit.Entry{Operation: dsv.AuditRepair, Caller: audit.NamedCaller("node", string(to)), Count: uint64(n)})
	}
}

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
	local := c.peers.local.Load()
	for p := range dsv.Partition(local.Partitions.Count()) {
		s := local.Partitions.StoreOf(p, node)
		if s.Since != 0 {
			return false, true
		}
		if s.Number == 0 || node == local.Member.Node && !hasJoined(local, p) {
			return false, false
		}
	}
	restored, err := replica.Read(local.Database, func(tx store.Txn) (bool, error) { return control.WasRestored(tx, string(node)) })
	return !restored && err == nil, err == nil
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
	return p.Audit.Serve(ctx, p.AuditCluster(Proof{}, audit.Scope{}), scope, q)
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
		caller, err := p.authenticate(ctx, local, m.Proof, noNamespace)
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
