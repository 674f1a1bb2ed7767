package client

import (
	"context"
	"iter"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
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
		if c.detector != nil {
			q.mayOverlap = q.mayOverlap && q.isIdempotent()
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

// hedge is one round of a call, in which the next try starts when the newest one has failed, or its node is slower than
// another. A node has at most one running try.
type hedge struct {
	c       *Client
	q       *call
	untried []uint32
	running []*runningTry // the tries whose results have not been received yet, the oldest first
	results chan tryResult
	tasks   sync.WaitGroup

	// lackedLog are the nodes that could not reach the log, and get the call again once they can. Otherwise a try at a
	// node that has failed together with Kafka's leader would block the round beyond the failover.
	lackedLog []uint32
	settled   bool // no further try may start
}

// runningTry is a try that has started.
type runningTry struct {
	index  uint32
	began  time.Time
	state  atomic.Int32
	cancel context.CancelFunc
}

// The states of a runningTry. It never returns to an earlier one.
const (
	tryUntraced int32 = iota // a RoundTripper that reports no connections may have sent the request
	tryConnecting
	trySent
	tryWithdrawn // the request never reaches the node
)

// isSent reports whether the request may have reached the node.
func (f *runningTry) isSent() bool {
	state := f.state.Load()
	return state == trySent || state == tryUntraced
}

// withdraw ends the try if it still waits for its connection, and reports whether it did. The transport completes the
// handshake all the same, and keeps the connection.
func (f *runningTry) withdraw() bool {
	withdrawn := f.state.CompareAndSwap(tryConnecting, tryWithdrawn)
	if withdrawn {
		f.cancel()
	}
	return withdrawn
}

// run yields results as they arrive. Only the error of a write is deferred until the other tries have ended, since one
// of them may succeed.
func (h *hedge) run(ctx context.Context, yield func(tryResult) bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer h.wait()
	defer cancel()
	var deferred []tryResult
	h.start(ctx, h.untried[0])
	for len(h.running) > 0 {
		result := h.next(ctx)
		if result.err == nil {
			yield(result)
			return
		}
		// Two tries may be too many for a slow link, so an older one is not replaced.
		wasNewest := result.index == h.newest().index
		h.noteFailure(ctx, result)
		deferred = append(deferred, result)
		if h.q.read || len(h.running) == 0 {
			if !yieldFailures(deferred, yield) {
				return
			}
			deferred = nil
		}
		if wasNewest && !h.settled && len(h.untried) > 0 {
			h.start(ctx, h.untried[0])
		}
	}
}

func (h *hedge) newest() *runningTry { return h.running[len(h.running)-1] }

func (h *hedge) noteFailure(ctx context.Context, result tryResult) {
	h.running = slices.DeleteFunc(h.running, func(f *runningTry) bool { return f.index == result.index })
	h.settled = h.settled || !h.c.safeToRetry(h.q, result.err) || ctx.Err() != nil
	if result.err.Code == dsv.CodeLogUnavailable && !h.c.cfg.Once && !h.q.singleRound {
		h.lackedLog = append(h.lackedLog, result.index)
	}
}

// yieldFailures yields the results of tries that have overlapped, and reports whether the caller wants more.
func yieldFailures(results []tryResult, yield func(tryResult) bool) bool {
	for i, failed := range results {
		failed.resent = failed.resent || slices.ContainsFunc(results[i+1:], tryResult.inDoubt)
		if !yield(failed) {
			return false
		}
	}
	return true
}

// inDoubt reports whether a write that has failed may have taken effect.
func (t tryResult) inDoubt() bool {
	return t.resent || t.err.Kind == dsv.KindUnknownOutcome || t.err.Kind == dsv.KindInternal
}

// start sends the call to an endpoint.
func (h *hedge) start(ctx context.Context, index uint32) {
	isThis := func(other uint32) bool { return other == index }
	h.untried = slices.DeleteFunc(h.untried, isThis)
	h.lackedLog = slices.DeleteFunc(h.lackedLog, isThis)
	f := &runningTry{index: index, began: time.Now()}
	h.running = append(h.running, f)
	ctx, f.cancel = context.WithCancel(httptrace.WithClientTrace(ctx, h.trace(f)))
	q := *h.q
	q.header = q.header.Clone()
	q.keepsConnecting = len(h.untried) > 0
	h.tasks.Go(func() {
		result := h.c.tryAt(ctx, q, index)
		if f.state.Load() == tryWithdrawn {
			result = tryResult{index: index, err: unreachableError(&q, h.c.endpoints[index], false, context.DeadlineExceeded)}
		}
		if q.mayOverlap && (result.err == nil || !h.c.safeToRetry(&q, result.err)) {
			h.c.detector.observeLatency(result.took)
		}
		h.results <- result
	})
}

// trace returns hooks that note the progress of a try, and report it to the detector.
func (h *hedge) trace(f *runningTry) *httptrace.ClientTrace {
	signsOfLife := &h.c.detector.signsOfLife[f.index]
	return &httptrace.ClientTrace{
		GetConn: func(string) { f.state.CompareAndSwap(tryUntraced, tryConnecting) },
		GotConn: func(got httptrace.GotConnInfo) {
			f.state.CompareAndSwap(tryConnecting, trySent)
			if !f.isSent() {
				_ = got.Conn.Close() // The try was withdrawn this instant, and the request is not written yet.
			}
			if !got.Reused {
				h.c.detector.observeLatency(time.Since(f.began))
				signsOfLife.Add(1)
			}
		},
		GotFirstResponseByte: func() { signsOfLife.Add(1) },
	}
}

// next returns the next result. Until that comes, it hedges whenever the node of the newest try is slower than another.
func (h *hedge) next(ctx context.Context) tryResult {
	for !h.settled && len(h.untried)+len(h.lackedLog) > 0 {
		faster, stop := h.watchNewest(ctx)
		select {
		case result := <-h.results:
			stop()
			return result
		case index := <-faster:
			stop()
			h.c.preferred.Store(index)
			if h.newest().withdraw() || h.q.mayOverlap {
				h.start(ctx, index)
			}
		}
	}
	return <-h.results
}

// watchNewest returns a channel that gets a node which is faster than that of the newest try.
func (h *hedge) watchNewest(ctx context.Context) (_ <-chan uint32, stop func()) {
	newest := h.newest()
	others := slices.Concat(
		lists.Map(h.untried, func(index uint32) readiness { return readiness{index, !h.q.read} }),
		lists.Map(h.lackedLog, func(index uint32) readiness { return readiness{index, true} }),
	)
	ctx, stop = context.WithCancel(ctx)
	faster := make(chan uint32, 1)
	h.tasks.Go(func() {
		if index, ok := h.c.detector.watch(ctx, h.q, newest, others); ok {
			faster <- index
		}
	})
	return faster, stop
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
