package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const (
	loadRest    = 200 * time.Millisecond // between two requests of one worker
	loadTimeout = 10 * time.Second       // for one attempt
)

// steadyLoad has a reader and a writer for each client.
type steadyLoad struct {
	reads, writes pauses
	cancel        context.CancelFunc
	workers       sync.WaitGroup
}

// pauses times the requests of one kind, each from its first attempt to its success.
type pauses struct {
	mu      sync.Mutex
	done    []int // by worker
	longest time.Duration
	lastErr error
}

func (d *drill) startSteadyLoad(ctx context.Context) *steadyLoad {
	l := &steadyLoad{}
	ctx, l.cancel = context.WithCancel(ctx)
	l.reads.done = make([]int, len(d.clients))
	l.writes.done = make([]int, len(d.clients))
	paths := slices.Collect(maps.Keys(d.ledger.Values()))
	for worker, cl := range d.clients {
		read := func(ctx context.Context, turn int) error {
			_, err := cl.Get(ctx, paths[turn%len(paths)], nil)
			return err
		}
		write := func(ctx context.Context, turn int) error {
			return d.createIn(ctx, cl, paths[turn%len(paths)].NS.String())
		}
		l.workers.Go(func() { l.reads.work(ctx, worker, loadRest, read) })
		l.workers.Go(func() { l.writes.work(ctx, worker, loadRest, write) })
	}
	return l
}

func (l *steadyLoad) stop() {
	l.cancel()
	l.workers.Wait()
}

// work repeats a turn until it succeeds, so that namespaces which work do not hide one which does not.
func (p *pauses) work(ctx context.Context, worker int, rest time.Duration, request func(ctx context.Context, turn int) error) {
	turn := worker
	var began time.Time
	for sleep.For(ctx, rest) {
		if began.IsZero() {
			began = time.Now()
		}
		attempt, cancel := context.WithTimeout(ctx, loadTimeout)
		err := request(attempt, turn)
		cancel()
		p.record(worker, time.Since(began), err)
		if err == nil {
			turn += len(p.done)
			began = time.Time{}
		}
	}
}

func (p *pauses) record(worker int, waited time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest = max(p.longest, waited)
	if err != nil {
		p.lastErr = err
		return
	}
	p.done[worker]++
}

// goOn waits until each worker has had ten more successes.
func (p *pauses) goOn(ctx context.Context) error {
	p.mu.Lock()
	clear(p.done)
	p.mu.Unlock()
	return cluster.Retry(ctx, 2*time.Minute, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if slices.Min(p.done) < 10 {
			return fmt.Errorf("the workers have had %v successes, and last the error %v", p.done, p.lastErr)
		}
		return nil
	})
}
