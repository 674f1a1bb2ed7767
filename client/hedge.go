package client

import (
	"cmp"
	"context"
	"iter"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// tryResult is the result of sending a call to one endpoint.
type tryResult struct {
	index    uint32 // of the endpoint
	response *response
	err      *dsv.Error
	resent   bool // another copy of the request may have taken effect
	took     time.Duration
}

// tries sends q to each endpoint, beginning at first, for as long as the caller asks for results.
func (c *Client) tries(ctx context.Context, q *call, first uint32) iter.Seq[tryResult] {
	order := make([]uint32, len(c.endpoints))
	for i := range order {
		order[i] = (first + uint32(i)) % uint32(len(order))
	}
	return func(yield func(tryResult) bool) {
		if c.hedges(q) {
			h := hedge{c: c, q: q, untried: order, results: make(chan tryResult, len(order))}
			h.run(ctx, yield)
			return
		}
		for _, index := range order {
			if !yield(c.tryAt(ctx, *q, index)) {
				return
			}
		}
	}
}

func (c *Client) tryAt(ctx context.Context, q call, index uint32) tryResult {
	began := time.Now()
	a, err := c.try(ctx, c.endpoints[index], &q)
	return tryResult{index, a, err, q.resent, time.Since(began)}
}

// hedges reports whether q may go to another node before the current try has timed out.
func (c *Client) hedges(q *call) bool {
	if c.cfg.HedgeAfter > 0 {
		return q.read && !q.longPoll
	}
	return c.detector != nil && q.isIdempotent() && !q.nodeSpecific
}

// hedge is one round of a call, in which the next try starts as soon as the newest one has failed or is overdue.
type hedge struct {
	c       *Client
	q       *call
	untried []uint32
	running int // the number of tries whose results have not been received yet
	results chan tryResult
	tasks   sync.WaitGroup

	logReady chan uint32 // gets the endpoint of awaitLog once that is ready; nil while awaitLog does not run
	awaited  *uint32     // the only endpoint that is retried, so that the round ends when the others have answered
	settled  bool        // no further try may start
}

// runningTry is a try that has started.
type runningTry struct {
	index      uint32
	began      time.Time
	connected  atomic.Bool // until then, no part of the request has reached the node
	responding atomic.Bool // the response has begun
	cancel     context.CancelCauseFunc
}

// run yields results as they arrive. Only the error of a write is deferred until the other tries have ended, since one
// of them may succeed.
func (h *hedge) run(ctx context.Context, yield func(tryResult) bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer h.wait()
	defer cancel()
	var newest *runningTry
	var deferred []tryResult
	due := true
	for h.running+len(h.untried) > 0 {
		if due && len(h.untried) > 0 {
			newest = h.start(ctx)
		}
		result, ended := h.next(ctx, newest)
		// Two tries may be too many for a slow link, so by default an older one is not replaced.
		due = !ended || result.index == newest.index || h.c.detector == nil
		if !ended {
			continue
		}
		h.running--
		if result.err == nil {
			yield(result)
			return
		}
		deferred = append(deferred, result)
		if !h.c.safeToRetry(h.q, result.err) || ctx.Err() != nil {
			h.untried = nil
			h.logReady = nil
			h.settled = true
		} else if result.err.Code == dsv.CodeLogUnavailable {
			h.awaitLog(ctx, result.index)
		}
		if !h.q.read && h.running > 0 {
			continue
		}
		for i, failed := range deferred {
			failed.resent = failed.resent || slices.ContainsFunc(deferred[i+1:], tryResult.inDoubt)
			if !yield(failed) {
				return
			}
		}
		deferred = nil
	}
}

// awaitLog sends the call again to a node that could not reach the log, as soon as that node is ready. Otherwise a try
// at a node that has failed together with Kafka's leader would block the round beyond the failover.
func (h *hedge) awaitLog(ctx context.Context, index uint32) {
	if h.logReady != nil || h.settled || h.c.detector == nil || !h.q.mayOverlap {
		return
	}
	h.awaited = cmp.Or(h.awaited, &index)
	if *h.awaited != index {
		return
	}
	ready := make(chan uint32, 1)
	h.logReady = ready
	h.tasks.Go(func() {
		for sleep.For(ctx, failoverRetryInterval) {
			if h.c.detector.probe(ctx, index, "/readyz?for=write") == nil {
				ready <- index
				return
			}
		}
	})
}

// inDoubt reports whether a write that has failed may have taken effect.
func (t tryResult) inDoubt() bool {
	return t.resent || t.err.Kind == dsv.KindUnknownOutcome || t.err.Kind == dsv.KindInternal
}

// start sends the call to the first untried endpoint.
func (h *hedge) start(ctx context.Context) *runningTry {
	f := &runningTry{index: h.untried[0], began: time.Now()}
	h.untried = h.untried[1:]
	h.running++
	ctx, f.cancel = context.WithCancelCause(ctx)
	detector := h.c.detector
	if detector != nil {
		ctx = httptrace.WithClientTrace(ctx, detector.trace(f))
	}
	callCopy := *h.q
	callCopy.header = callCopy.header.Clone()
	h.tasks.Go(func() {
		result := h.c.tryAt(ctx, callCopy, f.index)
		settled := result.err == nil || !h.c.safeToRetry(&callCopy, result.err)
		if detector != nil && settled && callCopy.mayOverlap {
			detector.observeLatency(time.Since(f.began))
		}
		h.results <- result
	})
	return f
}

// next returns the next result, or false if another try is due before that.
func (h *hedge) next(ctx context.Context, newest *runningTry) (tryResult, bool) {
	if len(h.untried) == 0 && h.logReady == nil {
		return <-h.results, true
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	due := make(chan uint32, 1)
	others := h.untried
	h.tasks.Go(func() {
		if index, ok := h.overdue(ctx, newest, others); ok {
			due <- index
		}
	})
	select {
	case result := <-h.results:
		return result, true
	case index := <-h.logReady:
		h.logReady = nil
		h.untried = slices.Concat([]uint32{index}, others)
		return tryResult{}, false
	case index := <-due:
		i := slices.Index(others, index)
		h.untried = slices.Concat(others[i:], others[:i])
	}
	switch {
	case h.c.cfg.HedgeAfter > 0:
		return tryResult{}, false
	case !newest.connected.Load():
		newest.cancel(context.DeadlineExceeded) // Then only one node gets the request.
	case h.q.mayOverlap:
		return tryResult{}, false
	}
	return <-h.results, true
}

// overdue waits until the call should also go to one of the other endpoints, and returns that endpoint.
func (h *hedge) overdue(ctx context.Context, f *runningTry, others []uint32) (uint32, bool) {
	if len(others) == 0 {
		return 0, false
	}
	if after := h.c.cfg.HedgeAfter; after > 0 {
		return others[0], sleep.For(ctx, after)
	}
	return h.c.detector.watch(ctx, h.q, f, others)
}

// wait waits until all tries have ended, and wipes the responses that came too late.
func (h *hedge) wait() {
	h.tasks.Wait()
	close(h.results)
	for late := range h.results {
		if late.response != nil {
			clear(late.response.body) // It may hold a value.
		}
	}
}
