package peer

import (
	"context"
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// fetchPair is a fetch as a strict read sends it and the answer with the shard of
// a small secret.
func fetchPair(b *testing.B) (replica.FetchRequest, *wire.Proof, replica.FetchResponse) {
	q, proof := testPrepareRequest(b)
	return replica.FetchRequest{Path: testPath(b), Set: dsv.ShareSet{Tx: q.Tx, Op: 1}}, proof,
		replica.FetchResponse{Store: dsv.StoreID{1}, Decided: 1 << 20, State: state.ShardGood, Shard: make([]byte, 300)}
}

// BenchmarkFetchMessages encodes and decodes a fetch and its answer.
func BenchmarkFetchMessages(b *testing.B) {
	q, proof, a := fetchPair(b)
	b.ReportAllocs()
	cpu := cpuTime()
	defer func() { b.ReportMetric(float64((cpuTime()-cpu).Nanoseconds())/float64(b.N), "cpu-ns/op") }()
	for b.Loop() {
		if _, _, err := decodeFetch(encodeFetch(q, proof)); err != nil {
			b.Fatal(err)
		}
		if _, err := decodeFetchResponse(encodeFetchResponse(a), len(a.Shard)); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkFetch is a whole fetch between two nodes over loopback TLS, without
// the replica.
func BenchmarkFetch(b *testing.B) {
	q, proof, a := fetchPair(b)
	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			p := openPools(b, func(_ context.Context, _ dsv.NodeID, _ byte, req []byte) ([]byte, error) {
				_, _, err := decodeFetch(req)
				return encodeFetchResponse(a), err
			})
			load(b, callers, func() error {
				resp, err := p.Call(context.Background(), "n2", kindFetch, encodeFetch(q, proof))
				if err == nil {
					_, err = decodeFetchResponse(resp, len(resp))
				}
				return err
			})
		})
	}
}
