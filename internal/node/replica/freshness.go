package replica

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
)

const (
	// isolatedAfter is how long too few peers may vouch for the settings before CheckIsolation asks the log.
	isolatedAfter = time.Minute
	// freshTimeout is how long ProbeFresh takes at most.
	freshTimeout = 10 * time.Second
)

// Freshness reports how up to date this node's copy is. Its methods look alike, but each proves something else.
type Freshness struct {
	env        *env
	health     *health.Monitor
	life       *Lifecycle
	partitions *Partitions
	appender   *Appender
	shards     *Shards
	sync       *SyncMonitor
	applier    *applier
	puller     *puller
}

// InSync reports whether this node has all its shards, as far as it knows: it keeps up with the log, has scrubbed its
// shards after an unclean close, and misses none. While a partition is damaged no node is in sync, because a
// replacement could not read that partition.
func (f *Freshness) InSync() bool {
	if !f.shards.knowsMissing() || f.shards.counts.missing.Load() != 0 {
		return false
	}
	return !f.health.Has(health.DelaysStart, health.LogDamaged) && !slices.ContainsFunc(f.partitions.all, (*partitionState).outOfSync)
}

// Current reports whether other nodes show that this one has the cluster's present state. That also holds while
// Kafka is down for all nodes, or has lost records that this node has.
func (f *Freshness) Current() bool {
	if f.health.Has(health.StopsApplying) {
		return false
	}
	if f.shards.Filling() && !f.shards.knowsMissing() {
		return false
	}
	return f.sync.peersShowCurrent()
}

// ProbeFresh reports whether this node applies, within ten seconds, everything that is in the log now.
//
// A stale leader reports an old end offset, but accepts no barrier. A forged log does accept one. So a barrier must
// pass in each partition, and other holders must confirm the state after it.
//
// With skipQuiet, nothing is appended to a quiet partition. A barrier then runs only where something is staged, which
// suffices because w holders have staged each write, and it needs no confirmation.
func (f *Freshness) ProbeFresh(skipQuiet bool) bool {
	ctx, cancel := context.WithTimeout(f.life.tasks.Ctx, freshTimeout)
	defer cancel()
	ends := f.env.log.Ends(ctx)
	fresh := make([]bool, len(f.partitions.all))
	// All partitions are tested at once, because there may be a thousand, and Kafka may be far away.
	lists.Parallel(f.partitions.all, func(i int, p *partitionState) {
		switch {
		case skipQuiet && f.partitions.LogClosed(p.id):
			fresh[i] = true
		case p == f.partitions.control, skipQuiet && f.shards.staged[p.id].empty():
			fresh[i] = f.reachesEnd(ctx, p, ends)
		default:
			fresh[i] = f.passesBarrier(ctx, p, !skipQuiet)
		}
	})
	return !slices.Contains(fresh, false)
}

// reachesEnd reports whether this node applies a partition up to the end that the log has reported.
func (f *Freshness) reachesEnd(ctx context.Context, p *partitionState, ends map[dsv.Partition]int64) bool {
	end, known := ends[p.id]
	if !known || f.env.log.GoneTopics() != "" || p.stopped() {
		return false
	}
	return f.partitions.await(ctx, p, end-1) == nil
}

// passesBarrier reports whether a barrier passes, and with confirm also whether other holders share the state after it.
func (f *Freshness) passesBarrier(ctx context.Context, p *partitionState, confirm bool) bool {
	if _, err := f.appender.Barrier(ctx, p.id); err != nil {
		return false
	}
	applied := f.partitions.Applied(p.id)
	for confirm && p.agreedOffset() < applied {
		time.Sleep(50 * time.Millisecond)
		if ctx.Err() != nil {
			return false
		}
	}
	return true
}

// CheckIsolation returns an error if this node may have missed a revocation. It is for requests that no holder
// authorizes. Once fewer than k-1 others have vouched for this node's settings for a minute, each call asks the log,
// for a second at most.
func (f *Freshness) CheckIsolation() error { return f.checkIsolatedFor(isolatedAfter) }

// checkIsolatedFor is CheckIsolation with another time than a minute. A node gets that time only once the log or its
// peers have shown its settings to be current, since it may have been off for any time before its start.
func (f *Freshness) checkIsolatedFor(grace time.Duration) error {
	view := f.sync.view()
	wasCurrent := view.wasVouchedFor || f.partitions.control.caughtUp.Load()
	if wasCurrent && (view.isolatedSince.IsZero() || time.Since(view.isolatedSince) < grace) {
		return nil
	}
	ctx, cancel := context.WithTimeout(f.life.running, time.Second)
	defer cancel()
	end, err := f.env.log.EndOffset(ctx, commitlog.Control)
	if err == nil && f.partitions.Idle(0) >= isolatedAfter {
		// A stale leader reports its old end offset, but accepts no record. The BARRIER goes to partition 0, because
		// the control topic has no tail.
		_, err = f.appender.Barrier(ctx, 0)
	}
	followsLog := err == nil && !f.partitions.anyLogClosed() && !f.partitions.control.stopped()
	if followsLog && f.partitions.await(ctx, f.partitions.control, end-1) == nil {
		return nil
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node does not follow the log, and reaches too few others to know that the "+
		"token is still valid; use another node")
}

// Lag returns how old an answer from this node's copy of a partition may be. It is 0 while the node follows the log
// and keeps up with the others. Otherwise it is the time since the newest record, and at least 1 ms.
func (f *Freshness) Lag(id dsv.Partition) time.Duration {
	p := f.partitions.get(id)
	readsKafka := f.partitions.readsKafka(p) && !f.env.log.Blocked(id)
	applying := !p.stopped() && !f.applier.isBlocked()
	if (readsKafka || f.Pulling(id)) && applying && !p.behind() {
		return 0
	}
	lag := f.partitions.Idle(id) // This counts from the start at most.
	if t := p.currentHead().T; t > 0 {
		lag = max(lag, time.Since(time.UnixMicro(t)))
	}
	return max(lag, time.Millisecond)
}
