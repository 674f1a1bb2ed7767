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
type tried struct {
	at     uint32 // of the endpoint
	answer *answer
	err    *dsv.Error
	resent bool // another copy of the request may have taken effect
	took   time.Duration
}

// tries sends q to each endpoint, beginning at first, for as long as the caller asks for results.
func (c *Client) tries(ctx context.Context, q *call, first uint32) iter.Seq[tried] {
	order := make([]uint32, len(c.endpoints))
	for i := range order {
		order[i] = (first + uint32(i)) % uint32(len(order))
	}
	return func(yield func(tried) bool) {
		if c.hedges(q) {
			h := hedge{c: c, q: q, untried: order, results: make(chan tried, len(order))}
			h.run(ctx, yield)
			return
		}
		for _, at := range order {
			if !yield(c.tryAt(ctx, *q, at)) {
				return
			}
		}
	}
}

func (c *Client) tryAt(ctx context.Context, q call, at uint32) tried {
	began := time.Now()
	a, err := c.try(ctx, c.endpoints[at], &q)
	return tried{at, a, err, q.resent, time.Since(began)}
}

// hedges reports whether q may go to another node before the current try has timed out.
func (c *Client) hedges(q *call) bool {
	if c.cfg.HedgeAfter > 0 {
		return q.read && !q.longPoll
	}
	return c.detector != nil && q.again() && !q.aboutOneNode
}

// hedge is one round of a call, in which the next try starts as soon as the newest one has failed or is overdue.
type hedge struct {
	c       *Client
	q       *call
	untried []uint32
	open    int // the number of tries whose results have not been received yet
	results chan tried
	tasks   sync.WaitGroup

	logBack chan uint32 // gets the endpoint of awaitLog once that is ready; nil while awaitLog does not run
	awaited *uint32     // the only endpoint that is retried, so that the round ends when the others have answered
	settled bool        // no further try may start
}

// runningTry is a try that has started.
type flight struct {
	at        uint32
	began     time.Time
	connected atomic.Bool // until then, no part of the request has reached the node
	answering atomic.Bool // the response has begun
	cancel    context.CancelCauseFunc
}

// run yields results as they arrive. Only the error of a write is deferred until the other tries have ended, since one
// of them may succeed.
func (h *hedge) run(ctx context.Context, yield func(tried) bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer h.wait()
	defer cancel()
	var newest *flight
	var held []tried
	due := true
	for h.open+len(h.untried) > 0 {
		if due && len(h.untried) > 0 {
			newest = h.start(ctx)
		}
		result, ended := h.next(ctx, newest)
		// Two tries may be too many for a slow link, so by default an older one is not replaced.
		due = !ended || result.at == newest.at || h.c.detector == nil
		if !ended {
			continue
		}
		h.open--
		if result.err == nil {
			yield(result)
			return
		}
		held = append(held, result)
		if !h.c.harmless(h.q, result.err) || ctx.Err() != nil {
			h.untried = nil
			h.logBack = nil
			h.settled = true
		} else if result.err.Code == dsv.CodeLogUnavailable {
			h.awaitLog(ctx, result.at)
		}
		if !h.q.read && h.open > 0 {
			continue
		}
		for i, failed := range held {
			failed.resent = failed.resent || slices.ContainsFunc(held[i+1:], tried.inDoubt)
			if !yield(failed) {
				return
			}
		}
		held = nil
	}
}

// awaitLog sends the call again to a node that could not reach the log, as soon as that node is ready. Otherwise a try
// at a node that has failed together with Kafka's leader would block the round beyond the failover.
func (h *hedge) awaitLog(ctx context.Context, at uint32) {
	if h.logBack != nil || h.settled || h.c.detector == nil || !h.q.overlaps {
		return
	}
	h.awaited = cmp.Or(h.awaited, &at)
	if *h.awaited != at {
		return
	}
	back := make(chan uint32, 1)
	h.logBack = back
	h.tasks.Go(func() {
		for sleep.For(ctx, failoverRetryInterval) {
			if h.c.detector.probe(ctx, at, "/readyz?for=write") == nil {
				back <- at
				return
			}
		}
	})
}

// inDoubt reports whether a write that has failed may have taken effect.
func (t tried) inDoubt() bool {
	return t.resent || t.err.Kind == dsv.KindUnknownOutcome || t.err.Kind == dsv.KindInternal
}

// start sends the call to the first untried endpoint.
func (h *hedge) start(ctx context.Context) *flight {
	f := &flight{at: h.untried[0], began: time.Now()}
	h.untried = h.untried[1:]
	h.open++
	ctx, f.cancel = context.WithCancelCause(ctx)
	detector := h.c.detector
	if detector != nil {
		ctx = httptrace.WithClientTrace(ctx, detector.trace(f))
	}
	own := *h.q
	own.header = own.header.Clone()
	h.tasks.Go(func() {
		result := h.c.tryAt(ctx, own, f.at)
		settled := result.err == nil || !h.c.harmless(&own, result.err)
		if detector != nil && settled && own.overlaps {
			detector.answered(time.Since(f.began))
		}
		h.results <- result
	})
	return f
}

// next returns the next result, or false if another try is due before that.
func (h *hedge) next(ctx context.Context, newest *flight) (tried, bool) {
	if len(h.untried) == 0 && h.logBack == nil {
		return <-h.results, true
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	due := make(chan uint32, 1)
	others := h.untried
	h.tasks.Go(func() {
		if at, ok := h.overdue(ctx, newest, others); ok {
			due <- at
		}
	})
	select {
	case result := <-h.results:
		return result, true
	case at := <-h.logBack:
		h.logBack = nil
		h.untried = slices.Concat([]uint32{at}, others)
		return tried{}, false
	case at := <-due:
		i := slices.Index(others, at)
		h.untried = slices.Concat(others[i:], others[:i])
	}
	switch {
	case h.c.cfg.HedgeAfter > 0:
		return tried{}, false
	case !newest.connected.Load():
		newest.cancel(context.DeadlineExceeded) // Then only one node gets the request.
	case h.q.overlaps:
		return tried{}, false
	}
	return <-h.results, true
}

// overdue waits until the call should also go to one of the other endpoints, and returns that endpoint.
func (h *hedge) overdue(ctx context.Context, f *flight, others []uint32) (uint32, bool) {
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
		if late.answer != nil {
			clear(late.answer.body) // It may hold a value.
		}
	}
}
