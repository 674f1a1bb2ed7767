package cluster

import (
	"context"
	"fmt"
	"time"
)

// Play is a list of steps, told in a line each.
type Play struct {
	steps []step
	noted string
}

type step struct {
	name string
	do   func(context.Context) error
}

// Step adds one: what holds when do has ended without an error.
func (p *Play) Step(name string, do func(context.Context) error) {
	p.steps = append(p.steps, step{name, do})
}

// Note puts figures behind the line of the step that runs.
func (p *Play) Note(format string, a ...any) { p.noted = ": " + fmt.Sprintf(format, a...) }

// Run does one step after the other. It ends at the first that fails.
func (p *Play) Run(ctx context.Context) error {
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

// Within asks again and again until f has nothing to say.
func Within(ctx context.Context, limit time.Duration, f func() error) error {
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
		case <-again(began):
		}
	}
}

// again is when to ask once more. The longer a thing takes, the less often: the questions are work for the nodes too.
func again(began time.Time) <-chan time.Time {
	return time.After(min(max(20*time.Millisecond, time.Since(began)/20), time.Second))
}
