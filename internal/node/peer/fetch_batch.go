package peer

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// MaxBatch is how many shards one fetch may ask for. A holder reads them in turn, perhaps from a database.
const MaxBatch = 64

// maxConcurrentBatches bounds how many batches of one member are read at a time.
const maxConcurrentBatches = 32

// serveFetchBatch serves a FetchBatch request. It returns no shard unless the caller may read all the secrets.
func (p *Peers) serveFetchBatch(ctx context.Context, local *Local, from dsv.NodeID, req []byte) (_ []byte, err error) {
	q, proof, err := decodeFetchBatch(req)
	if err != nil {
		return nil, err
	}
	span := p.Tracer.Continue(proof.GetSpan(), spanFetch)
	defer func() { span.End(err) }()
	caller, err := p.authenticate(ctx, local, proof, q.Path.NS)
	if err != nil {
		return nil, err
	}
	for _, ref := range q.Batch {
		if err := caller.AllowFetch(auth.Read, ref.Path); err != nil {
			return nil, err
		}
	}
	release, err := p.batchQueue.Acquire(ctx, string(from), 1, maxConcurrentBatches)
	if err != nil {
		return nil, err
	}
	defer release()
	q.Caller = caller
	a, err := p.fetch(ctx, local, q, audit.CallerOf(caller), from)
	defer a.Wipe()
	if err != nil {
		return nil, err
	}
	return encodeFetchResponse(a), nil
}

func encodeFetchBatch(q replica.FetchRequest, p *wire.Proof) []byte {
	wanted := lists.Map(q.Batch, func(ref state.ShardRef) *wire.Wanted {
		return &wire.Wanted{Key: ref.Path.Key.String(), ShareSet: ref.Set.Bytes(), Version: ref.Version}
	})
	return wire.Marshal(&wire.FetchBatch{Proof: p, Namespace: q.Path.NS.String(), Wanted: wanted})
}

func decodeFetchBatch(b []byte) (q replica.FetchRequest, _ *wire.Proof, err error) {
	m := new(wire.FetchBatch)
	if wire.Unmarshal(b, m, MaxBatch) != nil || len(m.Wanted) == 0 {
		return q, nil, errMessage
	}
	q.Path.NS, err = dsv.ParseNamespace(m.Namespace)
	if err != nil {
		return q, nil, err
	}
	q.ShardOnly = true
	q.Batch = make([]state.ShardRef, len(m.Wanted))
	for i, w := range m.Wanted {
		key, err := dsv.ParseKey(w.Key)
		if err != nil {
			return q, nil, err
		}
		set, err := dsv.ShareSetFromBytes(w.ShareSet)
		if err != nil || set.IsZero() {
			return q, nil, errMessage
		}
		q.Batch[i] = state.ShardRef{Path: dsv.Path{NS: q.Path.NS, Key: key}, Version: w.Version, Set: set}
	}
	return q, m.Proof, nil
}
