package peer

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Pull asks a member for log records that it has applied. It also returns the stores that the member has proved on the
// connection that carried the response.
func (p *Peers) Pull(ctx context.Context, to dsv.NodeID, q *wire.Pull) (*wire.Pulled, []dsv.StoreID, error) {
	conn, err := p.pool.mux(to)
	if err != nil {
		return nil, nil, err
	}
	resp, err := p.pool.Call(ctx, to, kindPull, wire.Marshal(q))
	if err != nil {
		return nil, nil, err
	}
	if after, _ := p.pool.mux(to); after != conn {
		return nil, nil, ErrConnLost
	}
	answer := new(wire.Pulled)
	if wire.Unmarshal(resp, answer, len(q.Ranges)+replica.MaxPullRecords) != nil || len(answer.Ranges) != len(q.Ranges) {
		return nil, nil, errMessage
	}
	stores := lists.Map(conn.proofs, func(proof *wire.StoreProof) (id dsv.StoreID) {
		copy(id[:], proof.GetStoreId())
		return id
	})
	return answer, stores, nil
}

// servePull answers one pull of each member at a time, which bounds the work that a flood of them can cause.
func (p *Peers) servePull(ctx context.Context, local *Local, from dsv.NodeID, req []byte) ([]byte, error) {
	unlock, err := p.pullQueue.Lock(ctx, string(from))
	if err != nil {
		return nil, err
	}
	defer unlock()
	q := new(wire.Pull)
	if wire.Unmarshal(req, q, local.Partitions.Count()+1) != nil {
		return nil, errMessage
	}
	answer, err := local.Recent.ServePull(ctx, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(answer), nil
}
