package meta

import (
	"math"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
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

// Whoever may write to the log must not have a node check more signatures than an honest COMMIT has.
func TestFalseAcksCostLittle(t *testing.T) {
	tx := dsv.TxIDOf(0, 1, "n1", make([]byte, 32))
	c := &metapb.Commit{Prepare: wire.Marshal(&metapb.Prepare{Txid: tx.Bytes(), Gateway: "n1", Namespace: "app", Ops: []*metapb.Op{{Key: "K", Kind: metapb.OpKind_DELETE}}})}
	for rank := range uint32(maxMembers) {
		c.Acks = append(c.Acks, &metapb.Ack{Holder: rank, StoreId: make([]byte, 32), Size: 1, Signature: make([]byte, 64)})
	}
	checked := 0
	if DecodeCommit(c, 5, func(Root) bool { checked++; return false }, DecodePrepare); checked != 5 {
		t.Errorf("%d signatures are checked", checked)
	}
}
