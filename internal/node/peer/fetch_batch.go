package peer

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// MaxBatch is how many shards one fetch may ask for. A holder reads them in turn, perhaps from a database.
const MaxBatch = 64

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
