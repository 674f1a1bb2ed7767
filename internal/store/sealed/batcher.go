package sealed

import (
	"runtime"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/store/driver"
)

// overtakeAfter is how long a batch waits for the one before it, so that a connection that hangs does not stop all readers.
const overtakeAfter = 50 * time.Millisecond

// batcher lets concurrent callers share requests to the database. A lone caller's request is sent at once, and callers
// who arrive meanwhile share the next. So each caller gets the response to a request that was sent after its call
// began.
type batcher[Q, A any] struct {
	send func(requests []Q) (A, error)

	mu   sync.Mutex
	last *batch[Q, A]
}

// batch is one shared request, which its first caller sends.
type batch[Q, A any] struct {
	requests []Q
	closed   bool // takes no further requests

	done     chan struct{}
	response A
	err      error
}

// do adds a request to a batch, and returns the response to that whole batch.
func (rs *batcher[Q, A]) do(req Q) (A, error) {
	rs.mu.Lock()
	previous := rs.last
	if previous == nil || previous.closed {
		rs.last = &batch[Q, A]{done: make(chan struct{})}
	}
	r := rs.last
	r.requests = append(r.requests, req)
	r.closed = len(r.requests) == driver.MaxGets
	rs.mu.Unlock()

	if r != previous {
		rs.run(r, previous)
	}
	<-r.done
	return r.response, r.err
}

func (rs *batcher[Q, A]) run(r, previous *batch[Q, A]) {
	defer close(r.done)
	if previous != nil {
		select {
		case <-previous.done:
		case <-time.After(overtakeAfter):
		}
	}
	runtime.Gosched() // The callers of the last batch may be about to send another request.
	rs.mu.Lock()
	r.closed = true
	rs.mu.Unlock()
	r.response, r.err = rs.send(r.requests)
}
