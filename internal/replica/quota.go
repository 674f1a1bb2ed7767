package replica

import (
	"sync"

	"github.com/dsvault/dsv"
)

// quota counts the bytes of staged shards. A coordinator can have as many as it leaves free for
// others, so a coordinator that stages without end cannot keep them from writing.
type quota struct {
	mu  sync.Mutex
	all int64
	of  map[dsv.NodeID]int64
}

// take adds what a coordinator stages, and returns false if there is no room for it.
func (q *quota) take(n dsv.NodeID, bytes, limit int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	ok := q.of[n]+bytes <= limit-q.all-bytes
	if ok {
		q.add(n, bytes)
	}
	return ok
}

// give takes bytes back.
func (q *quota) give(n dsv.NodeID, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(n, -bytes)
}

func (q *quota) add(n dsv.NodeID, bytes int64) {
	if q.of == nil {
		q.of = map[dsv.NodeID]int64{}
	}
	q.all += bytes
	q.of[n] += bytes
}

func (q *quota) used() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.all
}
