package main

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv/tests/bench/usage"
)

// compareSizes fills the first system to each size, and compares it with the second, which has only what the
// measurements write.
func compareSizes(ctx context.Context, o options, systems []*system) error {
	full := systems[0]
	for _, size := range o.scale {
		start := time.Now()
		if err := full.fill(ctx, size); err != nil {
			return err
		}
		fmt.Printf("\n%d secrets, filled in %.0f s\n", size, time.Since(start).Seconds())
		full.settle(time.Minute)
		if err := compare(ctx, o, systems); err != nil {
			return err
		}
		if err := watchIdle(ctx, systems, o.idle); err != nil {
			return err
		}
	}
	return nil
}

// watchIdle prints the share of a core that a node takes on average without load.
func watchIdle(ctx context.Context, systems []*system, length time.Duration) error {
	for _, s := range systems {
		s.settle(time.Minute)
	}
	var before []time.Duration
	for _, s := range systems {
		before = append(before, usage.CPU(s.nodes...))
	}
	profiled := systems[0].profiler.start(ctx, "idle", 0, length)
	select {
	case <-time.After(length):
	case <-ctx.Done():
		return ctx.Err()
	}
	for i, s := range systems {
		used := (usage.CPU(s.nodes...) - before[i]) / time.Duration(len(s.nodes))
		fmt.Printf("an idle node of %s takes %.2f %% of a core\n", s.name, 100*used.Seconds()/length.Seconds())
	}
	return profiled()
}
