package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
)

// waitFresh waits until this node has applied as much of a partition as a read asks for, and reports whether that is
// enough. It returns false for a strict read, for which no offset is known to be enough: such a read needs the holders'
// replies or a barrier.
func (sec *Secrets) waitFresh(
	ctx context.Context, p dsv.Partition, consistency dsv.Consistency, from *dsv.Position,
) (bool, error) {
	if err := sec.health.CanRead(p); err != nil {
		return false, err
	}
	switch {
	case from != nil && from.Partition != p:
		return false, dsv.Invalid("DSV-Min-Position",
			"comes from another namespace: send the one that a write to this namespace returned")
	case from != nil:
		return true, sec.waitApplied(ctx, *from)
	case consistency == dsv.Index:
		return true, sec.waitLogEnd(ctx, p, nil)
	}
	return consistency == dsv.Local, nil
}

func (sec *Secrets) waitApplied(ctx context.Context, pos dsv.Position) error {
	err := sec.partitions.WaitApplied(ctx, pos)
	if err == nil || dsv.KindOf(err) == dsv.KindUnavailable { // Such an error names its cause.
		return err
	}
	return &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeLogUnavailable,
		Phase:      dsv.PhaseOrdering,
		Detail:     "this node did not catch up with the requested position in time",
		RetryAfter: time.Second,
		Err:        err,
	}
}

// waitLogEnd waits until this node has applied a partition up to the end that a broker reports now. It takes that end
// from ends, or else asks the broker. It fails if k other nodes have read further.
func (sec *Secrets) waitLogEnd(ctx context.Context, p dsv.Partition, ends map[dsv.Partition]int64) (err error) {
	end, known := ends[p]
	if !known {
		if end, err = sec.log.EndOffset(ctx, p); err != nil { // it fails at once if the log is unresponsive
			e := *dsv.AsError(replica.LogError(err))
			if e.Code == dsv.CodeLogUnavailable {
				e.Detail = hintMayBeStale
			}
			return &e
		}
	}
	if err := sec.waitApplied(ctx, dsv.Position{Partition: p, Offset: end - 1}); err != nil {
		return err
	}
	if sec.partitions.LogClosed(p) || sec.sync.Behind(p) {
		return replica.ErrLogUnresponsive
	}
	return nil
}

// Lag returns how old the result of a local read of a namespace may be. The zero namespace stands for all.
func (sec *Secrets) Lag(ns dsv.Namespace) (lag time.Duration) {
	if !ns.IsZero() {
		return sec.freshness.Lag(sec.partitions.PartitionOf(ns))
	}
	for p := range dsv.Partition(sec.partitions.Count()) {
		lag = max(lag, sec.freshness.Lag(p))
	}
	return lag
}
