package holder

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
)

// limitsPollInterval is how often Prepare checks whether this node has applied a change of limits. The change may lie
// in any of several partitions.
const limitsPollInterval = 5 * time.Millisecond

// checkLimits refuses a write that does not carry the limits of its namespace. The log cannot check them, and a gateway
// could otherwise destroy versions for a caller who may only write.
//
// It waits a moment for a change that this node has staged, or that only the gateway has applied. If a staged change
// stays undecided, only a write that carries a limit on versions is refused.
func (h *Holder) checkLimits(ctx context.Context, q replica.PrepareRequest) error {
	if !slices.ContainsFunc(q.Msg.GetOps(), meta.ObeysLimits) {
		return nil
	}
	carried := q.Msg.GetInherited()
	deadline := time.Now().Add(catchUpTimeout)
	for {
		// What is staged is read before what is applied, so a change that is decided meanwhile shows in one of them.
		changing := h.shards.LimitsStaged(q.NS)
		known, err := h.db.InheritedLimits(q.NS)
		if err != nil {
			return err
		}
		same := proto.Equal(known, carried)
		late := time.Now().After(deadline)
		if changing || !same {
			h.partitions.Demand()
		}
		switch {
		case same && !changing, same && late && !meta.Trims(carried):
			return nil
		case late, ctx.Err() != nil:
			return replica.ErrLimits
		}
		time.Sleep(limitsPollInterval)
	}
}

// sharesLimitsCheck reports whether checkLimits would accept q for the same reasons for which it accepted other.
func sharesLimitsCheck(q replica.PrepareRequest, other *replica.Admitted) bool {
	return other != nil && q.NS == other.NS && q.Msg.GetEpoch() == other.Msg.GetEpoch() &&
		slices.ContainsFunc(other.Msg.GetOps(), meta.ObeysLimits) &&
		proto.Equal(q.Msg.GetInherited(), other.Msg.GetInherited())
}

// checkLock refuses a destroy or purge in a locked namespace. A staged change of limits may set or lift a lock, and may
// be acknowledged already, so nothing is destroyed before that change is decided here.
func (h *Holder) checkLock(ctx context.Context, q replica.PrepareRequest) error {
	destroys := func(op *metapb.Op) bool { return meta.Destroys(op.GetKind()) }
	if !slices.ContainsFunc(q.Msg.GetOps(), destroys) {
		return nil
	}
	deadline := time.Now().Add(catchUpTimeout)
	for h.shards.LimitsStaged(q.NS) {
		h.partitions.Demand()
		if time.Now().After(deadline) || !sleep.For(ctx, limitsPollInterval) {
			return replica.ErrLimits
		}
	}
	return h.db.CheckUnlocked(q.NS)
}
