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
type rounds[Q, A any] struct {
	send func(questions []Q) (A, error)

	mu   sync.Mutex
	last *round[Q, A]
}

// batch is one shared request, which its first caller sends.
type round[Q, A any] struct {
	questions []Q
	closed    bool // takes no further requests

	done   chan struct{}
	answer A
	err    error
}

// do adds a request to a batch, and returns the response to that whole batch.
func (rs *rounds[Q, A]) ask(question Q) (A, error) {
	rs.mu.Lock()
	previous := rs.last
	if previous == nil || previous.closed {
		rs.last = &round[Q, A]{done: make(chan struct{})}
	}
	r := rs.last
	r.questions = append(r.questions, question)
	r.closed = len(r.questions) == driver.MaxGets
	rs.mu.Unlock()

	if r != previous {
		rs.lead(r, previous)
	}
	<-r.done
	return r.answer, r.err
}

func (rs *rounds[Q, A]) lead(r, previous *round[Q, A]) {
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
	r.answer, r.err = rs.send(r.questions)
}
