package peer

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// serveTimeout bounds what one request of a peer may take here.
const serveTimeout = 5 * time.Second

// Serve is the Handler of the pool: it decodes a request, and passes it to the part of this node that answers it.
func (p *Peers) Serve(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	local := p.serving.Load()
	if local == nil {
		return nil, errSealed
	}
	// The fetch of a lone read needs no timeout: only its authentication may wait, and that has its own limit.
	if kind == kindFetch {
		return p.serveFetch(ctx, local, from, req, decodeFetch)
	}
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	switch kind {
	case kindPrepare:
		return p.servePrepare(ctx, local, from, req)
	case kindPrepareGroup:
		return p.servePrepareGroup(ctx, local, from, req)
	case kindFetchBatch:
		return p.serveFetch(ctx, local, from, req, decodeFetchBatch)
	case kindAbort:
		m := new(wire.Abort)
		err1 := wire.Unmarshal(req, m, 0)
		t, err2 := dsv.TxIDFromBytes(m.Txid)
		if err1 != nil || err2 != nil {
			return nil, errMessage
		}
		return nil, local.Holder.Abort(ctx, from, t)
	case kindRepairParts:
		q, err := decodeRepairRequest(req)
		if err != nil {
			return nil, err
		}
		parts, err := local.Holder.HelpRepair(ctx, from, q)
		if err != nil {
			return nil, err
		}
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
		return nil, local.Repair(ctx, l)
	case kindEndorse, kindRenew, kindPutNotes, kindListNotes, kindGetNotes:
		return serveLogins(ctx, local.Logins, from, kind, req)
	case kindAudit:
		return p.serveAudit(ctx, local, from, req)
	case kindPull:
		return p.servePull(ctx, local, from, req)
	case kindInfo:
		return wire.Marshal(p.info(local)), nil
	}
	return nil, dsv.Invalid("kind", "is not one this node knows")
}

// servePrepare is the other end of Peers.Prepare.
func (p *Peers) servePrepare(ctx context.Context, local *Local, from dsv.NodeID, req []byte) (_ []byte, err error) {
	m, err := decodePrepareRequest(req)
	defer crypt.Wipe(m.Shards)
	span := p.tracer.Continue(m.Proof.GetSpan(), spanPrepare)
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
	if err := local.Holder.AuthorizePrepare(ctx, &q, m.Proof); err != nil {
		return nil, err
	}
	ack, err := local.Holder.Prepare(ctx, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(ack), nil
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
	return local.Partitions.DecodePrepare(b)
}

// serveFetch is the other end of a Gathering.
func (p *Peers) serveFetch(ctx context.Context, local *Local, from dsv.NodeID, req []byte, decode fetchDecoder) ([]byte, error) {
	q, proof, err := decode(req)
	if err != nil {
		return nil, err
	}
	span := p.tracer.Continue(proof.GetSpan(), spanFetch)
	a, err := local.Holder.Fetch(ctx, from, q, proof)
	defer span.End(err)
	if err != nil {
		return nil, err
	}
	defer a.Wipe()
	return encodeFetchResponse(a), nil
}

// fetchDecoder is decodeFetch or decodeFetchBatch.
type fetchDecoder func([]byte) (replica.FetchRequest, *wire.Proof, error)

// info returns what this node reports about itself.
func (p *Peers) info(local *Local) *wire.Info {
	info := local.Inspector.Info()
	info.InSync = info.InSync && !local.Logins.LacksNotes()
	info.Notes = local.Logins.NewestNote()
	p.Describe(info)
	return info
}

// Describe adds to info what this node reports about itself, and its replica does not know.
func (p *Peers) Describe(info *wire.Info) {
	if p.describe != nil {
		p.describe(info)
	}
}
