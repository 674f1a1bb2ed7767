package badger

import (
	"maps"
	"slices"
	"sync"

	badgerdb "github.com/dgraph-io/badger/v4"
)

// discardEvery is the number of commits between two searches for the oldest open snapshot, which are slow.
const discardEvery = 64

// snapshots counts the open transactions by the commit that they see, so that Badger keeps the versions
// that they may read and discards older ones.
type snapshots struct {
	mu     sync.Mutex
	newest uint64
	open   map[uint64]int
}

// begin registers a transaction and returns the commit that it sees. The caller must pass that commit to end.
func (s *snapshots) begin() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[s.newest]++
	return s.newest
}

func (s *snapshots) end(at uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[at]--
	if s.open[at] == 0 {
		delete(s.open, at)
	}
}

// last returns the newest commit that transactions see.
func (s *snapshots) last() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

// publish makes a commit visible to the transactions that begin from now on.
func (s *snapshots) publish(at uint64, db *badgerdb.DB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = at
	if at%discardEvery == 0 {
		s.discardOldLocked(db)
	}
}

// discardOld lets compactions discard the versions that no transaction can see. It returns the oldest commit that one
// can see.
func (s *snapshots) discardOld(db *badgerdb.DB) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.discardOldLocked(db)
}

func (s *snapshots) discardOldLocked(db *badgerdb.DB) uint64 {
	oldest := slices.Min(slices.AppendSeq([]uint64{s.newest}, maps.Keys(s.open)))
	db.SetDiscardTs(oldest)
	return oldest
}
