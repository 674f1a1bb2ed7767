package limit

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Queue gives each caller a capacity of its own. A request that does not fit waits behind the earlier
// requests of the same caller, and never behind those of another.
//
// The zero value is ready to use. A Queue is safe for concurrent use and must not be copied.
type Queue struct {
	mu    sync.Mutex
	lanes map[string]*lane // only of callers that hold or await something
}

// lane is the part of a Queue that belongs to one caller.
type lane struct {
	room  *semaphore.Weighted
	users int // requests that hold or await room; guarded by Queue.mu
}

// Acquire waits until n of the caller's capacity is free, and takes it. All calls for one caller must pass
// the same capacity. Call release exactly once, from any goroutine.
//
// Acquire returns ctx.Err() if ctx ends while it has to wait. A request that need not wait succeeds even
// if ctx has ended, so an error always means that the caller had too much in progress.
func (q *Queue) Acquire(ctx context.Context, caller string, n, capacity int64) (release func(), err error) {
	l := q.join(caller, capacity)
	if !l.room.TryAcquire(n) {
		if err := l.room.Acquire(ctx, n); err != nil {
			q.leave(caller, l)
			return nil, err
		}
	}
	return func() {
		l.room.Release(n)
		q.leave(caller, l)
	}, nil
}

// Lock waits until nobody else holds key, and takes it. It is Acquire with a capacity of one.
func (q *Queue) Lock(ctx context.Context, key string) (unlock func(), err error) {
	return q.Acquire(ctx, key, 1, 1)
}

// Len returns the number of callers that hold or await something.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.lanes)
}

// join returns the caller's lane, which stays in the map until the matching call of leave.
func (q *Queue) join(caller string, capacity int64) *lane {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lanes[caller]
	if l == nil {
		if q.lanes == nil {
			q.lanes = map[string]*lane{}
		}
		l = &lane{room: semaphore.NewWeighted(capacity)}
		q.lanes[caller] = l
	}
	l.users++
	return l
}

func (q *Queue) leave(caller string, l *lane) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l.users--
	if l.users == 0 {
		delete(q.lanes, caller)
	}
}
