package limit

import "sync"

// Quota divides an amount among callers. No caller may hold more than was free before its request. So one
// caller gets about half, two get about two thirds together, and something is left for the next.
//
// The zero value is ready to use. A Quota is safe for concurrent use and must not be copied.
type Quota struct {
	mu       sync.Mutex
	used     int64
	byCaller map[string]int64 // only of callers that hold something
}

// Take gives the caller n more of the total, and reports whether it could. It never waits.
func (q *Quota) Take(caller string, n, total int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	fits := q.byCaller[caller]+n <= total-q.used
	if fits {
		q.add(caller, n)
	}
	return fits
}

// Release returns n of what the caller has taken.
func (q *Quota) Release(caller string, n int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(caller, -n)
}

// Used returns what all callers hold together.
func (q *Quota) Used() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used
}

// Of returns what one caller holds.
func (q *Quota) Of(caller string) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.byCaller[caller]
}

// add changes what a caller holds by n. It must run under a lock that guards q.
func (q *Quota) add(caller string, n int64) {
	if q.byCaller == nil {
		q.byCaller = map[string]int64{}
	}
	q.used += n
	q.byCaller[caller] += n
	if q.byCaller[caller] == 0 {
		delete(q.byCaller, caller)
	}
}
