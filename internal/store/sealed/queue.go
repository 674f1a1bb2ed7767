package sealed

import (
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// commit is the writes of one transaction on their way to the database.
type commit struct {
	revision uint64
	writes   map[string][]byte // as transactions and watchers see them; a nil value marks a deletion
	rows     []store.Row       // as the database gets them
	queuedAt time.Time

	done chan struct{}
	err  error // is set before done is closed, under the mutex of the queue
}

func (c *commit) wait() error {
	<-c.done
	return c.err
}

// queue holds the commits that the database has not acknowledged yet. Each may depend on all earlier ones.
type queue struct {
	wake chan struct{}

	mu      sync.Mutex
	commits []*commit
	written uint64 // the revision before the first of commits
	closed  error
}

// state returns the queued commits, and the revision that they lead to.
func (q *queue) state() ([]*commit, uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.commits), q.written + uint64(len(q.commits))
}

// add queues c, unless the commits that its transaction saw have failed.
func (q *queue) add(c *commit, saw []*commit) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed != nil {
		return q.closed
	}
	if len(saw) > 0 && saw[len(saw)-1].err != nil {
		return saw[len(saw)-1].err
	}
	c.queuedAt = time.Now()
	c.done = make(chan struct{})
	q.commits = append(q.commits, c)
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return nil
}

// batch returns as many of the oldest commits as one transaction of the database takes.
func (q *queue) batch() []*commit {
	commits, _ := q.state()
	rows, size := 0, 0
	for i, c := range commits {
		rows += len(c.rows)
		for _, row := range c.rows {
			size += len(row.Key) + len(row.Value)
		}
		if i > 0 && (rows > driver.MaxRows || size > driver.MaxBytes) {
			return commits[:i]
		}
	}
	return commits
}

// acknowledge completes the oldest n commits successfully.
func (q *queue) acknowledge(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range q.commits[:n] {
		close(c.done)
	}
	q.commits = slices.Delete(q.commits, 0, n)
	q.written += uint64(n)
}

// refuse fails all queued commits with an error.
func (q *queue) refuse(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range q.commits {
		c.err = err
		close(c.done)
	}
	q.commits = nil
}

// close refuses all later commits, too. The outcome of the queued ones is unknown.
func (q *queue) close(reason error) {
	q.mu.Lock()
	q.closed = reason
	q.mu.Unlock()
	q.refuse(failure(reason))
}

func (q *queue) longestWait() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.commits) == 0 {
		return 0
	}
	return time.Since(q.commits[0].queuedAt)
}
