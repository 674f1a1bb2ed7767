package peer

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// serveTimeout bounds what one request of a peer may take here.
const serveTimeout = 5 * time.Second

// Serve is the Handler of the pool: it checks the caller's rights and passes the request to the replica.
func (p *Peers) Serve(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	local := p.serving.Load()
	if local == nil {
		return nil, errSealed
	}
	if kind == kindFetch { // It needs no timeout: only authorizeFetch may wait, and that has its own limit.
		return p.serveFetch(ctx, local, from, req)
	}
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	switch kind {
	case kindPrepare:
		return p.servePrepare(ctx, local, from, req)
	case kindPrepareGroup:
		return p.servePrepareGroup(ctx, local, from, req)
	case kindFetchBatch:
		return p.serveFetchBatch(ctx, local, from, req)
	case kindAbort:
		m := new(wire.Abort)
		err1 := wire.Unmarshal(req, m, 0)
		t, err2 := dsv.TxIDFromBytes(m.Txid)
		if err1 != nil || err2 != nil {
			return nil, errMessage
		}
		return nil, local.Shards.Abort(ctx, from, t)
	case kindRepairParts:
		q, err := decodeRepairRequest(req)
		if err != nil {
			return nil, err
		}
		parts, err := local.Shards.HelpRepair(ctx, from, q)
		if err != nil {
			return nil, err
		}
		p.auditRepair(from, parts)
		return wire.Marshal(&wire.RepairResponse{Parts: parts}), nil
	case kindRepair:
		m := new(wire.MissingShard)
		if wire.Unmarshal(req, m, 0) != nil {
			return nil, errMessage
		}
		l, err := decodeMissingShard(m)
		if err != nil {
			return nil, err
		}
		return nil, p.Repair(ctx, l)
	case kindEndorse, kindRenew, kindPutNotes, kindListNotes, kindGetNotes:
		return p.serveLogins(ctx, from, kind, req)
	case kindAudit:
		return p.serveAudit(ctx, local, from, req)
	case kindPull:
		return p.servePull(ctx, local, from, req)
	case kindInfo:
		return wire.Marshal(p.info(local)), nil
	}
	return nil, dsv.Invalid("kind", "is not one this node knows")
}

// servePrepare is the holder's end of Peers.Prepare. It authorizes the caller by the proof, has the replica stage the
// shards, and returns the signed acknowledgement.
func (p *Peers) servePrepare(ctx context.Context, local *Local, from dsv.NodeID, req []byte) (_ []byte, err error) {
	m, err := decodePrepareRequest(req)
	defer crypt.Wipe(m.Shards)
	span := p.Tracer.Continue(m.Proof.GetSpan(), spanPrepare)
	defer func() { span.End(err) }()
	if err == nil {
		// Wait before decoding, since a decoded PREPARE takes more memory.
		err = local.Partitions.AwaitSettings(ctx, m.Proof.GetRevision())
	}
	if err != nil {
		return nil, err
	}
	q := replica.PrepareRequest{From: from, Shards: m.Shards}
	q.Prepare, err = p.decodePrepare(ctx, local, from, m.Prepare)
	if err != nil {
		return nil, err
	}
	if err := p.authorizePrepare(ctx, local, q.Prepare, m.Proof); err != nil {
		return nil, err
	}
	ack, err := local.Shards.Prepare(ctx, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(ack), nil
}

// authorizePrepare returns an error unless the proof identifies a caller who may make all operations of a PREPARE.
func (p *Peers) authorizePrepare(ctx context.Context, local *Local, q *meta.Prepare, proof *wire.Proof) error {
	if !callerMatchesProof(q.Msg, proof) {
		return dsv.Invalid("caller", "is not who has signed")
	}
	unknown := func(o *metapb.Op) bool { return auth.VerbsOfOp(o) == 0 }
	if slices.ContainsFunc(q.Msg.GetOps(), unknown) {
		return dsv.Invalid("kind", "is not one this node knows")
	}
	caller, err := p.authenticate(ctx, local, proof, q.NS)
	if err != nil {
		return err
	}
	return AllowPrepare(caller, q)
}

// AllowPrepare returns an error unless a caller has the rights for all operations of a PREPARE. It does not check the
// protected prefixes, which the replica enforces when it stages the shards.
func AllowPrepare(caller *auth.Caller, q *meta.Prepare) error {
	for i, o := range q.Msg.GetOps() {
		err := caller.Allow(auth.VerbsOfOp(o), q.NS, q.Keys[i])
		if err == nil && slices.ContainsFunc(o.GetOptions().GetMetadata().GetLabels(), allowsLoader) {
			err = caller.Allow(auth.Destroy, q.NS, q.Keys[i])
		}
		if o.GetKind() == metapb.OpKind_SET_LIMITS { // The limits also apply to the namespaces below.
			err = caller.AllowTree(auth.VerbsOfOp(o), auth.PrefixOf(q.NS))
		}
		if o.GetKind() == metapb.OpKind_SET_MOUNT {
			err = caller.AllowTree(auth.VerbsOfOp(o), auth.PrefixOf(meta.MountPath(o)))
		}
		if err != nil {
			return err
		}
	}
	for _, key := range q.Checks {
		if err := caller.Allow(auth.Read, q.NS, key); err != nil {
			return err
		}
	}
	return nil
}

func allowsLoader(l *metapb.Label) bool {
	return l.GetName() == dotenv.AllowLoaderLabel && l.GetValue() != ""
}

// decodePrepare decodes one PREPARE of each member at a time, because a forged one takes much time and memory.
func (p *Peers) decodePrepare(ctx context.Context, local *Local, from dsv.NodeID, b []byte) (*meta.Prepare, error) {
	unlock, err := p.prepareQueue.Lock(ctx, string(from))
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := ctx.Err(); err != nil { // Nobody waits for the answer any more.
		return nil, err
	}
	return local.Shards.DecodePrepare(b)
}

// serveFetch is the holder's end of a Gathering. It authorizes the caller by the proof, and returns the replica's
// response. A request for the bytes of a shard needs the verb read, whichever verbs the proof names.
func (p *Peers) serveFetch(ctx context.Context, local *Local, from dsv.NodeID, req []byte) (_ []byte, err error) {
	q, proof, err := decodeFetch(req)
	if err != nil {
		return nil, err
	}
	span := p.Tracer.Continue(proof.GetSpan(), spanFetch)
	defer func() { span.End(err) }()
	verbs := auth.Verb(proof.GetVerbs())
	if !q.Set.IsZero() && !q.Probe {
		verbs |= auth.Read
	}
	caller, err := p.authorizeFetch(ctx, local, proof, verbs, q.Path)
	if err != nil {
		return nil, err
	}
	q.Caller = caller
	a, err := p.fetch(ctx, local, q, audit.CallerOf(caller), from)
	defer clear(a.Shard)
	if err != nil {
		return nil, err
	}
	return encodeFetchResponse(a), nil
}

// authorizeFetch returns the caller of a fetch, and an error unless the caller's own proof allows it. It uses the
// settings at the revision with which the gateway has authorized the request, or a newer one.
func (p *Peers) authorizeFetch(
	ctx context.Context, local *Local, proof *wire.Proof, verbs auth.Verb, path dsv.Path,
) (*auth.Caller, error) {
	if verbs == 0 {
		return nil, auth.ErrDenied
	}
	caller, err := p.authenticate(ctx, local, proof, path.NS)
	if err != nil {
		return nil, err
	}
	return caller, caller.AllowFetch(verbs, path)
}

// authenticate returns the caller whom a proof identifies, for a request about a namespace. It first waits for the
// proof's revision of the settings.
func (p *Peers) authenticate(
	ctx context.Context, local *Local, proof *wire.Proof, ns dsv.Namespace,
) (*auth.Caller, error) {
	if err := local.Partitions.AwaitSettings(ctx, proof.GetRevision()); err != nil {
		return nil, err
	}
	caller, err := p.verifyProof(local, proof, local.Partitions.PartitionOf(ns))
	if err == auth.ErrOtherStore { // errors.Is would match every error with the same code.
		return nil, ErrOtherStore
	}
	if err != nil {
		return nil, err
	}
	return caller, caller.AllowViaGateway()
}

// verifyProof checks that a proof was signed for this node's store in a partition, and returns its caller.
func (p *Peers) verifyProof(local *Local, proof *wire.Proof, in dsv.Partition) (*auth.Caller, error) {
	if len(proof.GetChain()) == 0 {
		stores := local.Identity.OwnStores(in)
		return local.Partitions.Tokens().AuthenticateStatement(local.Member.ClusterID, proof.GetToken(), proof.GetStatement(), time.Now().UnixMicro(), stores...)
	}
	if p.Logins == nil {
		return nil, errSealed
	}
	return p.Logins.AuthenticateStatement(in, proof.GetChain(), proof.GetStatement())
}

// callerMatchesProof reports whether a PREPARE has the id and the name of the caller whom a proof claims to identify.
func callerMatchesProof(m *metapb.Prepare, proof *wire.Proof) bool {
	if len(proof.GetChain()) == 0 {
		return m.GetCaller() == "token:"+proof.GetToken() && m.GetCallerName() == ""
	}
	chain, err := auth.ParseChain(proof.GetChain())
	return err == nil && m.GetCaller() == chain.CallerID() && m.GetCallerName() == chain.LoginName()
}

// info returns what this node reports about itself.
func (p *Peers) info(local *Local) *wire.Info {
	info := local.Inspector.Info()
	info.InSync = info.InSync && !p.LacksNotes()
	if p.Logins != nil {
		info.Notes = p.Logins.NewestNote()
	}
	if p.Describe != nil {
		p.Describe(info)
	}
	return info
}
