package cache

import (
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// Stats describes the reloads since the cache was opened.
type Stats struct {
	Reloads     uint64                  // that have ended, failed ones included
	Failures    uint64                  // reloads that ended with an error
	Took        time.Duration           // by the last reload
	Interval    time.Duration           // between scheduled reloads, at present
	Drift       map[dsv.DriftKind]int64 // all differences; it has every kind
	LastDrift   dsv.Drift
	LastDriftAt time.Time // is zero if there was none
}

// reloads decides when the next reload begins, and hands its report to those who wait. Reloads are numbered from 1.
type reloads struct {
	minInterval, maxInterval time.Duration
	requested                chan struct{}

	mu      sync.Mutex
	due     time.Time // of the next scheduled reload
	begun   uint64    // the number of the newest reload
	beganAt time.Time
	stats   Stats
	report  dsv.StoreReport // of the last reload that has ended
	err     error           // of that reload
	ended   chan struct{}   // is closed and replaced when a reload ends
}

func newReloads(minInterval, maxInterval time.Duration) *reloads {
	r := &reloads{
		minInterval: minInterval,
		maxInterval: maxInterval,
		requested:   make(chan struct{}, 1),
		ended:       make(chan struct{}),
	}
	r.stats.Drift = map[dsv.DriftKind]int64{dsv.DriftMissing: 0, dsv.DriftExtra: 0, dsv.DriftChanged: 0, dsv.DriftIndex: 0}
	r.schedule(minInterval)
	return r
}

// schedule sets the time of the next reload. It shortens the interval by up to a tenth, so that nodes that start
// together do not reload together.
func (r *reloads) schedule(interval time.Duration) {
	r.stats.Interval = interval
	r.due = time.Now().Add(interval - rand.N(interval/10+1))
}

// request returns number if that reload has begun. Otherwise it asks for a new reload, and returns the number of that.
func (r *reloads) request(number uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if 0 < number && number <= r.begun {
		return number
	}
	select {
	case r.requested <- struct{}{}:
	default:
	}
	return r.begun + 1
}

// begin waits until a reload is due or requested. It returns false if ctx ends first.
func (r *reloads) begin(ctx context.Context) bool {
	r.mu.Lock()
	delay := time.Until(r.due)
	r.mu.Unlock()
	select {
	case <-ctx.Done():
		return false
	case <-r.requested:
	case <-time.After(delay):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun++
	r.beganAt = time.Now()
	return true
}

func (r *reloads) countDrift(d dsv.Drift) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Drift[d.Kind]++
	r.stats.LastDrift = d
	r.stats.LastDriftAt = time.Now()
}

// finish publishes the outcome of a reload. Only a scheduled reload lengthens the interval, so that no caller can put
// the next one off.
func (r *reloads) finish(report dsv.StoreReport, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil || report.Differences > 0:
		r.schedule(r.minInterval)
	case !r.beganAt.Before(r.due):
		r.schedule(min(2*r.stats.Interval, r.maxInterval))
	}
	if err != nil {
		r.stats.Failures++
	}
	r.stats.Reloads = r.begun
	r.stats.Took = time.Since(r.beganAt)

	report.Reload = r.begun
	report.Done = true
	report.Took = dsv.MillisOf(r.stats.Took)
	report.Next = dsv.TimeOf(r.due.UnixMicro())
	r.report, r.err = report, err
	close(r.ended)
	r.ended = make(chan struct{})
}

// await returns the outcome of the reload with the given number, or of a later one.
func (r *reloads) await(ctx context.Context, number uint64) (dsv.StoreReport, error) {
	for {
		r.mu.Lock()
		report, err, ended := r.report, r.err, r.ended
		r.mu.Unlock()
		if report.Reload >= number {
			return report, err
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return dsv.StoreReport{Reload: number}, nil
		}
	}
}

func (r *reloads) snapshot() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	stats := r.stats
	stats.Drift = maps.Clone(stats.Drift)
	return stats
}
