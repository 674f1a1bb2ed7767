package sealed

import (
	"runtime"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/store/driver"
)

// overtakeAfter is how long a round waits for the one before it. A connection that hangs must not stop all readers.
const overtakeAfter = 50 * time.Millisecond

// rounds lets concurrent callers share requests to the database. A lone caller's request is sent at once, and those
// who come meanwhile share the next. So each answer is to a request that began after its caller did.
type rounds[Q, A any] struct {
	send func(questions []Q) (A, error)

	mu   sync.Mutex
	last *round[Q, A]
}

// round is one request, which its first caller sends.
type round[Q, A any] struct {
	questions []Q
	closed    bool // to further questions

	done   chan struct{}
	answer A
	err    error
}

// ask returns the answer to the whole round that the question is in.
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
	runtime.Gosched() // Those whom the last round has answered may be about to ask again.
	rs.mu.Lock()
	r.closed = true
	rs.mu.Unlock()
	r.answer, r.err = rs.send(r.questions)
}
