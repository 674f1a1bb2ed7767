package peer

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

const (
	// A ranking comes from the first racesPerRanking reads of a period, and is valid until the period ends.
	rankingPeriod   = time.Second
	racesPerRanking = 16

	// The holders that were asked first have between minHedge and maxHedge before the rest is asked.
	minHedge = 8 * time.Millisecond
	maxHedge = 100 * time.Millisecond
)

// ranking tracks which holders respond first. A "race" is a read that asks one holder more than it needs, so that no
// single slow holder delays it. A busy node runs a few races each second, and its other reads ask only the winners. The
// ranking decides who is asked first, and never whose response is accepted. The zero value is ready to use.
type ranking struct {
	mu      sync.Mutex
	began   time.Time
	races   int
	wins    map[dsv.NodeID]int
	longest time.Duration // of the races
}

// record notes the holders that have answered a race first.
func (r *ranking) record(winners []dsv.NodeID, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.began) >= rankingPeriod {
		r.began = time.Now()
		r.races = 0
		r.wins = map[dsv.NodeID]int{}
		r.longest = 0
	}
	r.races++
	r.longest = max(r.longest, took)
	for _, node := range winners {
		r.wins[node]++
	}
}

// discard ends the period, because a winner was late or of no use.
func (r *ranking) discard() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = time.Time{}
}

// sort orders the ranks of holders by their wins, and returns how long the first need of them may take.
// It changes nothing and returns false if the read has to be a race.
func (r *ranking) sort(ranks []int, holders []dsv.NodeID, need int) (hedge time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.races < racesPerRanking || time.Since(r.began) >= rankingPeriod {
		return 0, false
	}
	wins := make([]int, len(holders))
	winners := 0
	for _, rank := range ranks {
		wins[rank] = r.wins[holders[rank]]
		winners += min(wins[rank], 1)
	}
	if winners < need {
		return 0, false
	}
	slices.SortStableFunc(ranks, func(a, b int) int { return cmp.Compare(wins[b], wins[a]) })
	return min(max(3*r.longest, minHedge), maxHedge), true
}
