package gateway

import (
	"context"
	"slices"
	"sync"
	"time"
)

// watchPollInterval is how often waiting watches are checked. So the watcher of a busy namespace gets at most five
// answers a second, and many watchers share one wake-up of the process.
const watchPollInterval = 200 * time.Millisecond

// poller checks the conditions of all waiting watches with one timer, which runs only while some wait. The zero value
// is ready to use.
type poller struct {
	mu      sync.Mutex
	waiters []*waiter // a timer is pending unless this is empty
}

type waiter struct {
	isReady func(now time.Time) bool // nil once the waiter has left
	woken   chan struct{}
}

// wait returns at the first poll at which isReady reports true, or when ctx ends. isReady runs on another goroutine, but
// not after wait has returned. It must be quick.
func (p *poller) wait(ctx context.Context, isReady func(now time.Time) bool) {
	w := &waiter{isReady: isReady, woken: make(chan struct{})}
	p.mu.Lock()
	if len(p.waiters) == 0 {
		time.AfterFunc(watchPollInterval, p.poll)
	}
	p.waiters = append(p.waiters, w)
	p.mu.Unlock()
	select {
	case <-w.woken:
	case <-ctx.Done():
		p.mu.Lock()
		defer p.mu.Unlock()
		w.isReady = nil
	}
}

func (p *poller) poll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.waiters = slices.DeleteFunc(p.waiters, func(w *waiter) bool {
		done := w.isReady == nil || w.isReady(now)
		if done {
			close(w.woken)
		}
		return done
	})
	if len(p.waiters) > 0 {
		time.AfterFunc(watchPollInterval, p.poll)
	}
}
