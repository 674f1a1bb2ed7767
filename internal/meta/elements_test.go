package meta

import (
	"math"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/wire"
)

// A holder takes a PREPARE with all lists at their limits, and does not read one that has more inside an operation.
func TestMaxElements(t *testing.T) {
	p := new(metapb.Prepare)
	for range dsv.MaxBatchOps {
		p.Ops = append(p.Ops, &metapb.Op{Digests: make([][]byte, maxShards/dsv.MaxBatchOps)})
	}
	for i := range MaxDestroyed {
		op := p.Ops[i%len(p.Ops)]
		op.Versions = append(op.Versions, math.MaxUint64)
	}
	for range MaxChecks {
		p.Checks = append(p.Checks, &metapb.Check{Key: "K"})
	}
	if !wire.Few(wire.Marshal(p), p, MaxElements) {
		t.Error("the largest PREPARE is refused")
	}
	for _, op := range []*metapb.Op{{Digests: make([][]byte, MaxElements)}, {Versions: make([]uint64, MaxElements)}} {
		if b := wire.Marshal(&metapb.Prepare{Ops: []*metapb.Op{op}}); wire.Few(b, p, MaxElements) {
			t.Errorf("%x… is read", b[:8])
		}
	}
}
