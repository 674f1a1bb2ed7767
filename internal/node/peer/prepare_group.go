package peer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// PrepareGroup is Prepare for several transactions in one message, each with its own proof. Unless the whole message
// fails, done gets an acknowledgement for each request, or nil for one that has to be sent alone.
func (p *Peers) PrepareGroup(
	ctx context.Context, to dsv.NodeID, requests []replica.PrepareRequest, proofs []Proof, done func([]*metapb.Ack, error),
) AbandonFunc {
	if to == p.self {
		if local := p.serving.Load(); local != nil {
			spans := localGroupSpans(proofs)
			acks, err := local.Holder.PrepareGroup(ctx, requests)
			spans.end(err)
			done(acks, err)
		} else {
			done(nil, errSealed)
		}
		return alreadyDone
	}
	m := new(wire.PrepareGroupRequest)
	digests := make([][32]byte, len(requests))
	for i, q := range requests {
		prepare := new(wire.PrepareRequest) // It stays empty for a store that must not get the shards.
		if signed, err := p.proofFor(proofs[i], q.NS, to); err == nil {
			prepare = &wire.PrepareRequest{Proof: signed, Prepare: q.Bytes, Shards: q.Shards}
		}
		m.Requests = append(m.Requests, prepare)
		digests[i] = q.Digest
	}
	frame := wire.Marshal(m)
	defer clear(frame) // Pool.Go copies it.
	return p.pool.Go(to, kindPrepareGroup, frame, func(resp []byte, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(decodePrepareGroupResponse(resp, digests))
	})
}

// decodePrepareGroupResponse returns the acknowledgements of the PREPAREs with these digests. It verifies no signature.
func decodePrepareGroupResponse(b []byte, digests [][32]byte) ([]*metapb.Ack, error) {
	m := new(wire.PrepareGroupResponse)
	if len(b) > maxSmallResponse || wire.Unmarshal(b, m, 0) != nil || len(m.Staged) != len(digests) {
		return nil, errMessage
	}
	acks := make([]*metapb.Ack, len(digests))
	var staged []int
	for i := range digests {
		if m.Staged[i] {
			staged = append(staged, i)
		}
	}
	if len(staged) == 0 {
		return acks, nil
	}
	_, paths := proof.Tree(lists.Map(staged, func(i int) [32]byte { return digests[i] }))
	for leaf, ack := range meta.AcksOf(m.StoreId, m.Signature, paths) {
		acks[staged[leaf]] = ack
	}
	return acks, nil
}

func (p *Peers) servePrepareGroup(ctx context.Context, local *Local, from dsv.NodeID, req []byte) (_ []byte, err error) {
	m := new(wire.PrepareGroupRequest)
	defer func() {
		for _, prepare := range m.Requests {
			crypt.Wipe(prepare.Shards)
		}
	}()
	if wire.Unmarshal(req, m, 2*meta.MaxGroupOps) != nil { // Each request counts, and each shard.
		return nil, errMessage
	}
	spans := p.remoteGroupSpans(m.Requests)
	defer func() { spans.end(err) }()
	requests, err := p.readGroup(ctx, local, from, m.Requests)
	if err != nil {
		return nil, err
	}
	acks, err := local.Holder.PrepareGroup(ctx, requests)
	if err != nil {
		return nil, err
	}
	answer := &wire.PrepareGroupResponse{Staged: lists.Map(acks, func(ack *metapb.Ack) bool { return ack != nil })}
	if i := slices.Index(answer.Staged, true); i >= 0 {
		answer.StoreId = acks[i].StoreId
		answer.Signature = acks[i].Signature
	}
	return wire.Marshal(answer), nil
}

// readGroup returns a request for each entry of the group. A request stays empty unless it can be authorized without
// waiting. Like decodePrepare, it works on one message of each member at a time.
func (p *Peers) readGroup(
	ctx context.Context, local *Local, from dsv.NodeID, prepares []*wire.PrepareRequest,
) ([]replica.PrepareRequest, error) {
	unlock, err := p.prepareQueue.Lock(ctx, string(from))
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	requests := make([]replica.PrepareRequest, len(prepares))
	for i, m := range prepares {
		if len(m.Prepare) > meta.MaxGroupedPrepare {
			return nil, errMessage
		}
		prepare, err := local.Partitions.DecodePrepare(m.Prepare)
		q := replica.PrepareRequest{Prepare: prepare, From: from, Shards: m.Shards}
		if err == nil && prepare.Groupable(format.Newest) && local.Holder.AuthorizePrepare(sleep.Canceled, &q, m.Proof) == nil {
			requests[i] = q
		}
	}
	return requests, nil
}
