package peer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// Local has the parts of this node that serve requests. They exist once its store is open.
type Local struct {
	// These are parts of the node's replica.
	Partitions *replica.Partitions
	Identity   *replica.StoreIdentity
	Inspector  *replica.Inspector
	Recent     *replica.RecentRecords
	Origins    *replica.Origins

	Holder *holder.Holder
	Logins Logins
	// Repair repairs a shard of this node if it is missing.
	Repair func(context.Context, state.ShardRef) error
}

// Config configures the Peers of a node. Only Self is required.
type Config struct {
	Self dsv.NodeID
	// Describe adds to this node's Info what the replica does not know.
	Describe func(*wire.Info)
	// Audit answers the queries of other members.
	Audit *audit.Log
	// Tracer continues the traces of other nodes.
	Tracer *tracing.Tracer
}

// Peers sends requests to the members of the cluster, and passes theirs to the parts in [Local]. A request to this node
// itself goes to those parts without a message.
type Peers struct {
	self     dsv.NodeID
	describe func(*wire.Info)
	audit    *audit.Log
	tracer   *tracing.Tracer
	pool     *Pool

	local   atomic.Pointer[Local] // nil before SetLocal
	serving atomic.Pointer[Local] // the same as local, but nil while the node is sealed

	// abandonedBytes counts the responses that are in flight for reads that have ended, by holder and caller.
	abandonedBytes limit.Quota
	ranking        ranking
	missingShards  sync.Map // dsv.NodeID to bool: true while the member reports that it is not in sync

	// These have a queue for each member, which bounds the work that a flood of its requests can cause.
	prepareQueue, auditQueue, pullQueue limit.Queue
}

// NewPeers returns the Peers of a node. Its pool is set later by SetPool, because the pool's Handler is Serve.
func NewPeers(cfg Config) *Peers {
	return &Peers{self: cfg.Self, describe: cfg.Describe, audit: cfg.Audit, tracer: cfg.Tracer}
}

// SetPool sets the pool. It must be called before the first request.
func (p *Peers) SetPool(pool *Pool) { p.pool = pool }

// SetLocal sets the parts that serve requests, which lets the pool prove its store and connect. Requests are
// refused until Unseal.
func (p *Peers) SetLocal(local *Local) { p.local.Store(local) }

// Stores is the function for PoolConfig.Stores.
func (p *Peers) Stores() (Stores, error) {
	if local := p.local.Load(); local != nil {
		return local.Identity, nil
	}
	return nil, errSealed
}

// Unseal lets the node serve requests with the parts that SetLocal has set.
func (p *Peers) Unseal() { p.serving.Store(p.local.Load()) }

// Seal makes the node refuse requests again, as it does before Unseal.
func (p *Peers) Seal() { p.serving.Store(nil) }

// Reachable reports whether a request could be sent to a member now.
func (p *Peers) Reachable(n dsv.NodeID) bool { return n == p.self || p.pool.Connected(n) }

// Prepare is the first phase of a write: it asks one holder to stage its shards. done is called once, with the holder's
// acknowledgement when the shards are durable there. For this node itself that happens before Prepare returns. Another
// node may never respond, so done stays in memory until it does, or until the returned AbandonFunc is called.
//
// Another node serves the request in servePrepare. Either way it ends in holder.Holder.Prepare.
func (p *Peers) Prepare(ctx context.Context, to dsv.NodeID, q replica.PrepareRequest, proof Proof, done func(*metapb.Ack, error)) AbandonFunc {
	if to == p.self {
		if local := p.serving.Load(); local != nil {
			span := proof.Span.Child(spanPrepare)
			ack, err := local.Holder.Prepare(ctx, q)
			span.End(err)
			done(ack, err)
		} else {
			done(nil, errSealed)
		}
		return alreadyDone
	}
	signed, err := p.proofFor(proof, q.NS, to)
	if err != nil {
		done(nil, err)
		return alreadyDone
	}
	frame := wire.Marshal(&wire.PrepareRequest{Proof: signed, Prepare: q.Bytes, Shards: q.Shards})
	defer clear(frame) // Pool.Go copies it.
	return p.pool.Go(to, kindPrepare, frame, func(resp []byte, err error) {
		a := new(metapb.Ack)
		if err == nil && (len(resp) > maxSmallResponse || wire.Unmarshal(resp, a, 0) != nil) {
			err = errMessage
		}
		done(a, err)
	})
}

// proofFor signs the proof for the store that a member has in the partition of ns, as far as this node knows.
func (p *Peers) proofFor(proof Proof, ns dsv.Namespace, to dsv.NodeID) (*wire.Proof, error) {
	local := p.serving.Load()
	if local == nil {
		return nil, errSealed
	}
	store := local.Partitions.StoreOf(local.Partitions.PartitionOf(ns), to).ID
	if store == (dsv.StoreID{}) {
		return nil, replica.ErrNotJoined
	}
	if m, err := p.pool.mux(to); err != nil || !slices.ContainsFunc(m.proofs, func(s *wire.StoreProof) bool { return string(s.GetStoreId()) == string(store[:]) }) {
		// The member has not proved that store on this connection. A forged state could name the store of another node.
		return nil, cmp.Or(err, error(replica.ErrNotJoined))
	}
	return proof.forStore(store), nil
}

var errSealed = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeSealed, Detail: "this node is sealed"}

// Abort asks a holder to drop what it has staged for a transaction. It does not wait for the response.
func (p *Peers) Abort(ctx context.Context, to dsv.NodeID, t dsv.TxID) {
	if to == p.self {
		if local := p.serving.Load(); local != nil {
			_ = local.Holder.Abort(ctx, p.self, t)
		}
		return
	}
	p.pool.Go(to, kindAbort, wire.Marshal(&wire.Abort{Txid: t.Bytes()}), func([]byte, error) {})(func() {}) // abandoned at once
}

// MaxViewed is how many processes a wire.View may name, so that it fits into the response to Info.
const MaxViewed = 128

// Info asks another member for the state of its replica.
func (p *Peers) Info(ctx context.Context, to dsv.NodeID) (*wire.Info, error) {
	resp, err := p.pool.Call(ctx, to, kindInfo, nil)
	if err != nil {
		return nil, err
	}
	info, elements := new(wire.Info), 2*p.local.Load().Partitions.Count()+1 // each has less than 1 KiB
	if len(resp) > maxSmallResponse+elements<<10 || wire.Unmarshal(resp, info, elements+MaxViewed) != nil {
		return nil, errMessage
	}
	if len(info.Partitions)+len(info.HolderChanges) > elements {
		return nil, errMessage
	}
	p.missingShards.Store(to, !info.InSync)
	if local := p.serving.Load(); local != nil {
		local.Logins.OnNewestNote(to, info.GetNotes())
	}
	info.Warning, info.ShownWarning, info.Custodians, info.TrustedCas, info.Keepers = sanitize(info.Warning), sanitize(info.ShownWarning), sanitize(info.Custodians), sanitize(info.TrustedCas), sanitize(info.Keepers)
	return info, nil
}

// HelloRevision returns the revision of the settings in a member's last hello, even if the member has refused this
// node. It returns 0 if there was no hello.
func (p *Peers) HelloRevision(by dsv.NodeID) uint64 {
	return cmp.Or(p.pool.remote(by), &remote{}).helloRevision.Load()
}

// FetchRepairParts asks a helper for its contributions to the repair of shards that this node is missing.
func (p *Peers) FetchRepairParts(ctx context.Context, to dsv.NodeID, q replica.RepairRequest) ([]*replica.RepairPart, error) {
	resp, err := p.pool.Call(ctx, to, kindRepairParts, encodeRepairRequest(q))
	if err != nil {
		return nil, err
	}
	defer clear(resp)
	m := new(wire.RepairResponse)
	if wire.Unmarshal(resp, m, len(q.Missing)) != nil || len(m.Parts) != len(q.Missing) {
		return nil, errMessage
	}
	return m.Parts, nil
}

// RequestRepair asks a holder to repair its shard of a version ahead of all others. It returns when that is done.
func (p *Peers) RequestRepair(ctx context.Context, to dsv.NodeID, l state.ShardRef) error {
	if to == p.self {
		return p.local.Load().Repair(ctx, l)
	}
	_, err := p.pool.Call(ctx, to, kindRepair, wire.Marshal(encodeMissingShard(l)))
	return err
}
