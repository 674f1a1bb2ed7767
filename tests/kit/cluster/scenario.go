package cluster

import (
	"context"
	"fmt"
	"time"
)

// Scenario is a list of steps. It prints one line for each step that has passed.
type Scenario struct {
	steps []step
	noted string
}

type step struct {
	name string
	do   func(context.Context) error
}

// Step adds a step. Its name says what holds once do has returned nil.
func (p *Scenario) Step(name string, do func(context.Context) error) {
	p.steps = append(p.steps, step{name, do})
}

// Note appends figures to the line of the step that is running.
func (p *Scenario) Note(format string, a ...any) { p.noted = ": " + fmt.Sprintf(format, a...) }

// Run runs the steps in order, and stops at the first that fails.
func (p *Scenario) Run(ctx context.Context) error {
	began := time.Now()
	for i, s := range p.steps {
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("step %d, %s: %w", i+1, s.name, err)
		}
		fmt.Printf("%5.1fs  %2d  %s%s\n", time.Since(began).Seconds(), i+1, s.name, p.noted)
		p.noted = ""
	}
	return nil
}

// Retry calls f until it returns nil. Once limit has passed or ctx is done, it returns the last error.
func Retry(ctx context.Context, limit time.Duration, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for began := time.Now(); ; {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("after %v: %w", limit, err)
		case <-nextAttempt(began):
		}
	}
}

// nextAttempt fires when it is time to retry. The pause grows with the time spent so far, because each attempt is work
// for the nodes too.
func nextAttempt(began time.Time) <-chan time.Time {
	return time.After(min(max(20*time.Millisecond, time.Since(began)/20), time.Second))
}
