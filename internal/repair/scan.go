package repair

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	scanInterval    = time.Second
	maxScanInterval = 30 * time.Second // between two scans
	pageSize        = 256              // missing shards
	// fillStallTimeout is how long a new store that has most of its shards may make no progress before it counts as
	// filled. A holder that restarts is back by then. A dead holder, or a damaged partition, must not keep this node
	// from its work for ever.
	fillStallTimeout = 5 * time.Minute
)

// loop repairs the missing shards that are due, and ends the filling of a new store.
func (r *Repairer) loop() {
	wait := rand.N(scanInterval) // The jitter spreads the scans of nodes that start together.
	fewest, fewestSince := int64(math.MaxInt64), time.Now()
	for sleep.For(r.tasks.Ctx, wait) {
		began := time.Now()
		var found, repaired int
		if r.shouldScan() {
			if !hook.SkipRepairScan() {
				found, repaired = r.scanAll()
			}
			stats := r.inspector.Stats()
			if stats.Missing < fewest {
				fewest, fewestSince = stats.Missing, time.Now()
			}
			stagnant := stats.Missing <= stats.Shards && time.Since(fewestSince) > fillStallTimeout
			if found == 0 || stagnant {
				r.endFilling()
			}
		}
		wait = scanInterval
		if repaired == 0 { // There may be many shards that cannot be repaired now.
			wait = min(max(wait, 10*time.Since(began)), maxScanInterval)
		}
	}
}

// shouldScan reports whether there may be work, and the node knows the present versions and can store shards.
func (r *Repairer) shouldScan() bool {
	if r.health.Has(health.StopsApplying, health.DiskLow) {
		return false
	}
	if r.health.Has(health.DelaysStart) && !r.inspector.CurrentWithoutKafka() {
		return false
	}
	return r.inspector.Stats().Missing > 0 || r.shards.Filling() || r.Unreadable() > 0
}

func (r *Repairer) endFilling() {
	if r.tasks.Ctx.Err() != nil { // The scan was cut short.
		return
	}
	if r.health.Has(health.DelaysStart) { // Only Kafka can show that the store has heard of all versions.
		return
	}
	if err := r.shards.EndFilling(r.tasks.Ctx); err != nil {
		r.cfg.Logger.Warn("this node has its shards and could not note it; it tries again", "err", err)
	}
}

// concurrentPages is how many pages are repaired at a time, so that the helpers read the next while this node stores
// one. They are of different partitions, if there are several.
const concurrentPages = 2

// scanAll scans all partitions. It returns how many due shards it found, and how many it repaired.
func (r *Repairer) scanAll() (found, repaired int) {
	var f, m atomic.Int64
	r.repairs.RescanDue(func() (first replica.FirstDue) {
		byPartition := make([]replica.FirstDue, r.partitions.Count())
		var group errgroup.Group
		group.SetLimit(concurrentPages)
		for p := range dsv.Partition(r.partitions.Count()) {
			group.Go(func() error {
				byPartition[p] = r.scan(p, &f, &m)
				return nil
			})
		}
		_ = group.Wait()
		for _, due := range byPartition {
			first.Merge(due)
		}
		return first
	})
	return int(f.Load()), int(m.Load())
}

// scan repairs the due shards of one partition. It counts how many it found, and how many it repaired. It returns
// when the first of the missing shards was or will be due.
func (r *Repairer) scan(p dsv.Partition, found, repaired *atomic.Int64) (first replica.FirstDue) {
	var after []byte
	unreadable := new(unreadableShards)
	var pages errgroup.Group
	pages.SetLimit(max(1, concurrentPages/r.partitions.Count()))
	for {
		page, next, err := r.repairs.Missing(p, after, pageSize)
		if err != nil {
			r.cfg.Logger.Error("the list of lost shards could not be read", "partition", p, "err", err)
			found.Add(1)
			first.Add(time.Now())
			_ = pages.Wait()
			return first
		}
		due := page[:0]
		for _, m := range page {
			first.Add(m.Due)
			wait := time.Until(m.Due)
			switch {
			case r.postponed(m, wait):
				unreadable.add(m.ShardRef)
			case wait <= 0 || wait > lateShardGrace:
				due = append(due, m)
			}
		}
		found.Add(int64(len(due)))
		if len(due) > 0 {
			pages.Go(func() error {
				n, failed := r.repair(r.tasks.Ctx, due)
				repaired.Add(int64(n))
				unreadable.add(failed...)
				return nil
			})
		}
		if next == nil || r.tasks.Ctx.Err() != nil {
			_ = pages.Wait()
			r.unreadable[p].Store(unreadable)
			return first
		}
		after = next
	}
}

// postponed reports whether this process has postponed the repair of a shard, which is due after wait. During the last
// minute of the wait it reports false, so that the shard is retried, and counted as unreadable if that fails. It also
// reports false if the clock was set back.
func (r *Repairer) postponed(m state.MissingShard, wait time.Duration) bool {
	byEarlierProcess := m.Due.Before(r.started.Add(noStoreBackoff)) || wait > noStoreBackoff && m.Due.Before(r.started.Add(unrepairableBackoff))
	return time.Minute < wait && wait <= unrepairableBackoff && !byEarlierProcess
}
