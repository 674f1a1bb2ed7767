package repair

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
)

// These limits apply to the requests that one node sends to one holder.
const (
	maxQueued     = 1024
	maxInFlight   = 4
	maxRemembered = 4 * maxQueued
	repeatAfter   = 10 * time.Second // until the same version is requested again
	retryAfter    = time.Second      // the same after a failure
)

// request asks a holder to repair its shard of a version, if that shard is missing.
type request struct {
	ref  state.ShardRef
	done chan<- error // receives the outcome; must have buffer space for it
}

// requests sends the repair requests of reads. Each holder has a queue of its own, so a slow one delays no other.
type requests struct {
	tasks *replica.Tasks
	send  func(context.Context, dsv.NodeID, state.ShardRef) error

	mu     sync.Mutex
	queues map[dsv.NodeID]*queue
}

type queue struct {
	waiting   []request
	senders   int
	notBefore *lru.Cache[state.ShardRef, time.Time]
}

// add queues a request without blocking. It reports false for a repeat, and if the queue is full: the holder's own
// loop then repairs the shard.
func (r *requests) add(holder dsv.NodeID, req request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.queues[holder]
	if q == nil {
		q = new(queue)
		q.notBefore, _ = lru.New[state.ShardRef, time.Time](maxRemembered) // It fails only without a size.
		r.queues[holder] = q
	}
	now := time.Now()
	notBefore, _ := q.notBefore.Peek(req.ref)
	if now.Before(notBefore) || len(q.waiting) == maxQueued {
		return false
	}
	q.notBefore.Add(req.ref, now.Add(repeatAfter))
	q.waiting = append(q.waiting, req)
	if q.senders == maxInFlight {
		return true
	}
	q.senders++
	return r.tasks.Go(func() { r.drain(holder, q) })
}

func (r *requests) drain(holder dsv.NodeID, q *queue) {
	for req, ok := r.next(q); ok; req, ok = r.next(q) {
		ctx, cancel := context.WithTimeout(r.tasks.Ctx, repairTimeout)
		err := r.send(ctx, holder, req.ref)
		cancel()
		if err != nil {
			q.notBefore.Add(req.ref, time.Now().Add(retryAfter))
		}
		req.done <- err
	}
}

// next takes the oldest request. If it reports false, the caller no longer counts as a sender.
func (r *requests) next(q *queue) (request, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(q.waiting) == 0 || r.tasks.Ctx.Err() != nil {
		q.waiting = nil
		q.senders--
		return request{}, false
	}
	req := q.waiting[0]
	q.waiting = q.waiting[1:]
	return req, true
}
