package replica

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// ErrLimits refuses a write that carries other limits than this holder knows for its namespace.
var ErrLimits = dsv.E(dsv.KindUnavailable, "limits", "the limits of the namespace are changing; try again")

// limitsPollInterval is how often Prepare checks whether this node has applied a change of limits. The change may lie
// in any of several partitions.
const limitsPollInterval = 5 * time.Millisecond

// InheritedLimits returns the limits that a write to a namespace has to carry, as far as this node has applied them.
func (s *Shards) InheritedLimits(ns dsv.Namespace) (*metapb.Limits, error) {
	return Read(s.db, func(tx store.Txn) (*metapb.Limits, error) { return meta.InheritedLimits(tx, len(s.staged), ns) })
}

// checkLimits refuses a write that does not carry the limits of its namespace. The log cannot check them, and a gateway
// could otherwise destroy versions for a caller who may only write.
//
// It waits a moment for a change that this node has staged, or that only the gateway has applied. If a staged change
// stays undecided, only a write that carries a limit on versions is refused.
func (s *Shards) checkLimits(ctx context.Context, q PrepareRequest) error {
	if !slices.ContainsFunc(q.Msg.GetOps(), meta.ObeysLimits) {
		return nil
	}
	carried := q.Msg.GetInherited()
	deadline := time.Now().Add(catchUpTimeout)
	for {
		changing := slices.ContainsFunc(meta.Lineage(q.NS), s.limitsStaged) // The index comes first. See stagedIndex.
		known, err := s.InheritedLimits(q.NS)
		if err != nil {
			return err
		}
		same := proto.Equal(known, carried)
		late := time.Now().After(deadline)
		if changing || !same {
			s.partitions.demand.note()
		}
		switch {
		case same && !changing, same && late && !meta.Trims(carried):
			return nil
		case late, ctx.Err() != nil:
			return ErrLimits
		}
		time.Sleep(limitsPollInterval)
	}
}

// sharesLimitsCheck reports whether checkLimits would accept q for the same reasons for which it accepted other.
func (q PrepareRequest) sharesLimitsCheck(other *checkedPrepare) bool {
	return q.NS == other.NS && q.Msg.GetEpoch() == other.Msg.GetEpoch() &&
		slices.ContainsFunc(other.Msg.GetOps(), meta.ObeysLimits) &&
		proto.Equal(q.Msg.GetInherited(), other.Msg.GetInherited())
}

func (s *Shards) limitsStaged(ns dsv.Namespace) bool {
	return s.staged[s.partitions.PartitionOf(ns)].hasPath(dsv.Path{NS: ns})
}
