package replica

import (
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// FirstDue is the earliest of the times at which some missing shards are due for repair. The zero value has none.
type FirstDue struct {
	at time.Time
	ok bool
}

// Add includes one more time.
func (f *FirstDue) Add(due time.Time) {
	if !f.ok || due.Before(f.at) {
		*f = FirstDue{at: due, ok: true}
	}
}

// Merge includes the times of another.
func (f *FirstDue) Merge(other FirstDue) {
	if other.ok {
		f.Add(other.at)
	}
}

// dueTracker knows when the first missing shard is due. It is in memory, because Info must answer while the disk hangs.
// Once that shard is repaired, the time stays too early until the next RescanDue, or until no shard is missing.
type dueTracker struct {
	mu          sync.Mutex
	first       FirstDue
	sinceRescan FirstDue // of the shards that were noted since the last RescanDue began
}

// countMissing changes the number of missing shards. noted has the times of the new ones.
func (s *Shards) countMissing(change int64, noted FirstDue) {
	if change == 0 && !noted.ok {
		return
	}
	s.due.mu.Lock()
	defer s.due.mu.Unlock()
	s.due.first.Merge(noted)
	s.due.sinceRescan.Merge(noted)
	if s.counts.missing.Add(change) == 0 {
		s.due.first = FirstDue{}
	}
}

// anyDue reports whether a missing shard is due for repair. One that is on its way or postponed is not.
func (s *Shards) anyDue() bool {
	if s.counts.missing.Load() <= 0 {
		return false
	}
	s.due.mu.Lock()
	defer s.due.mu.Unlock()
	return s.due.first.ok && !s.due.first.at.After(time.Now())
}

// RepairingNodes returns the members that reported wire.Info.Repairing in the last poll, and this node if it has
// shards due for repair. The caller must not change the result.
func (in *Inspector) RepairingNodes() []dsv.NodeID {
	others := in.sync.view().repairing
	if in.shards.anyDue() {
		return append(slices.Clip(others), in.env.node)
	}
	return others
}
