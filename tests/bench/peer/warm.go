package main

import (
	"context"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// warm loads each system, so that Kafka's JVM has compiled its code.
func warm(ctx context.Context, o options, systems []*system) error {
	for _, s := range systems {
		step("warming %s", s.name)
		// A broker that has just started can stall for over a second, and nodes refuse writes meanwhile.
		if err := cluster.Retry(ctx, o.warm+time.Minute, func() error { return s.warm(ctx, o) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *system) warm(ctx context.Context, o options) error {
	// A few clients make many requests to the broker, and few secrets.
	cs, err := s.connect(ctx, 5, spread)
	if err != nil {
		return err
	}
	defer cs.close()
	_, err = cs.drive(ctx, row{do: create(manyNamespaces, smallValue)}, o.warm)
	return err
}
