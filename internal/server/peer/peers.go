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
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/server/tracing"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/wire"
)

// Local has the parts of this node's replica from which it serves requests.
type Local struct {
	Member     replica.Member
	Database   *replica.Database
	Partitions *replica.Partitions
	Shards     *replica.Shards
	Identity   *replica.StoreIdentity
	Inspector  *replica.Inspector
	Recent     *replica.RecentRecords
}

// Peers sends requests to the members of the cluster and serves theirs. Requests
// to this node itself go to the replica directly.
type Peers struct {
	// Describe adds to the answer of Info what the replica does not know. Set it before Open;
	// nil adds nothing.
	Describe func(*wire.Info)
	// Repair makes a shard of this node again if it is lost. Set it before Open.
	Repair func(context.Context, state.ShardRef) error
	// Logins serves all that concerns passes and children. Set it before Open.
	Logins Logins
	// Audit records each shard that this node gives. Set it before Open; nil records nothing.
	Audit *audit.Log
	// Tracer continues the traces of other nodes. Set it before Open; nil traces nothing.
	Tracer *tracing.Tracer

	self     dsv.NodeID
	pool     *Pool
	owed     limit.Quota // bytes: see maxOwed
	ranking  ranking
	local    atomic.Pointer[Local] // nil before Connect
	serving  atomic.Pointer[Local] // the same as local, but nil while the node is sealed
	reading  limit.Queue           // by member: see readPrepare
	auditing limit.Queue           // by member: see serveAudit
	fetching limit.Queue           // by member: see batchesAtOnce
	pulling  limit.Queue           // by member: see servePull
	lacking  sync.Map              // dsv.NodeID -> true while it says that it lacks shards

	firstWrite firstWrite
}

// NewPeers makes the Peers of a node. Its pool is set by Use, because the pool's
// Handler is Serve.
func NewPeers(self dsv.NodeID) *Peers { return &Peers{self: self} }

// Use sets the pool, before the first request.
func (p *Peers) Use(pool *Pool) { p.pool = pool }

// Connect lets the pool connect in the name of the local store. The node stays sealed until Open.
func (p *Peers) Connect(local *Local) { p.local.Store(local) }

// Stores is the function for PoolConfig.Stores.
func (p *Peers) Stores() (Stores, error) {
	if local := p.local.Load(); local != nil {
		return local.Identity, nil
	}
	return nil, errSealed
}

// Open lets the node serve requests from what Connect was given.
func (p *Peers) Open() { p.serving.Store(p.local.Load()) }

// Seal makes the node refuse requests again, as it does before Open.
func (p *Peers) Seal() { p.serving.Store(nil) }

// Reachable reports whether a member can be asked now.
func (p *Peers) Reachable(n dsv.NodeID) bool { return n == p.self || p.pool.Connected(n) }

// Stage asks one holder to store its part. done is called once, with the
// holder's acknowledgement when the part is durable there; for this node itself that
// is before Stage returns.
// Another node may never answer: done stays in memory until then, or until GiveUp is called.
func (p *Peers) Stage(ctx context.Context, to dsv.NodeID, q replica.StageRequest, proof Proof, done func(*metapb.Ack, error)) GiveUp {
	if to == p.self {
		if local := p.serving.Load(); local != nil {
			span := proof.Span.Child(spanStage)
			ack, err := local.Shards.Stage(ctx, q)
			span.End(err)
			done(ack, err)
		} else {
			done(nil, errSealed)
		}
		return answered
	}
	signed, err := p.proof(proof, q.NS, to)
	if err != nil {
		done(nil, err)
		return answered
	}
	frame := wire.Marshal(&wire.Stage{Proof: signed, Prepare: q.Bytes, Shards: q.Shards})
	defer clear(frame) // Go copies it
	return p.pool.Go(to, kindStage, frame, func(resp []byte, err error) {
		a := new(metapb.Ack)
		if err == nil && (len(resp) > maxSmallAnswer || wire.Unmarshal(resp, a, 0) != nil) {
			err = errMessage
		}
		done(a, err)
	})
}

// proof returns the proof for the store of a member that holds shards of ns, as far as this
// node knows it.
func (p *Peers) proof(proof Proof, ns dsv.Namespace, to dsv.NodeID) (*wire.Proof, error) {
	local := p.serving.Load()
	if local == nil {
		return nil, errSealed
	}
	store := local.Partitions.StoreOf(local.Partitions.PartitionOf(ns), to).ID
	if store == (dsv.StoreID{}) {
		return nil, replica.ErrNotJoined
	}
	if m, err := p.pool.mux(to); err != nil || !slices.ContainsFunc(m.proofs, func(s *wire.StoreProof) bool { return string(s.GetStoreId()) == string(store[:]) }) {
		return nil, cmp.Or(err, error(replica.ErrNotJoined)) // a false state can give it the store of another
	}
	return proof.to(store), nil
}

var errSealed = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeSealed, Detail: "this node is sealed"}

// Abort asks a holder to drop what was staged there. It does not wait for the answer.
func (p *Peers) Abort(ctx context.Context, to dsv.NodeID, t dsv.TxID) {
	if to == p.self {
		if local := p.serving.Load(); local != nil {
			_ = local.Shards.Abort(ctx, p.self, t)
		}
		return
	}
	p.pool.Go(to, kindRevoke, wire.Marshal(&wire.Revoke{Txid: t.Bytes()}), func([]byte, error) {})(func() {}) // given up at once
}

// maxOldChanges is how many changes a node of release 0.4 or earlier adds to its Info.
const maxOldChanges = 64

// Info asks another member about its copy.
func (p *Peers) Info(ctx context.Context, to dsv.NodeID) (*wire.Info, error) {
	resp, err := p.pool.Call(ctx, to, kindInfo, nil)
	if err != nil {
		return nil, err
	}
	info, elements := new(wire.Info), 2*p.local.Load().Partitions.Count()+1+maxOldChanges // each has less than 1 KiB
	if len(resp) > maxSmallAnswer+elements<<10 || wire.Unmarshal(resp, info, elements) != nil {
		return nil, errMessage
	}
	p.lacking.Store(to, !info.Whole)
	if p.serving.Load() != nil && p.Logins != nil {
		p.Logins.HeardOfNotes(to, info.GetNotes())
	}
	info.Warning, info.Displaced, info.People, info.Trusts, info.Keepers = clip(info.Warning), clip(info.Displaced), clip(info.People), clip(info.Trusts), clip(info.Keepers)
	return info, nil
}

// Told returns the revision of the settings in a member's last hello, also if it did not let this node in; 0 if there was none.
func (p *Peers) Told(by dsv.NodeID) uint64 { return cmp.Or(p.pool.remote(by), &remote{}).told.Load() }

// Help asks a holder for its parts of shards that this node has lost.
func (p *Peers) Help(ctx context.Context, to dsv.NodeID, q replica.HelpRequest) ([]*replica.Part, error) {
	resp, err := p.pool.Call(ctx, to, kindHelp, encodeHelp(q))
	if err != nil {
		return nil, err
	}
	defer clear(resp)
	m := new(wire.Parts)
	if wire.Unmarshal(resp, m, len(q.Lost)) != nil || len(m.Parts) != len(q.Lost) {
		return nil, errMessage
	}
	return m.Parts, nil
}

// AskRepair asks a holder to make its shard of a version again before all others. It returns when
// that is done.
func (p *Peers) AskRepair(ctx context.Context, to dsv.NodeID, l state.ShardRef) error {
	if to == p.self {
		return p.Repair(ctx, l)
	}
	_, err := p.pool.Call(ctx, to, kindRepair, wire.Marshal(encodeLost(l)))
	return err
}
