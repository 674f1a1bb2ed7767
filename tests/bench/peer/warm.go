package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// warm stores the secrets that are read, and loads each system, so that Kafka's JVM has compiled its code.
func warm(ctx context.Context, o options, systems []*system) error {
	for _, s := range systems {
		step("warming %s", s.name)
		if err := s.warm(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

func (s *system) warm(ctx context.Context, o options) error {
	start := time.Now()
	cs, err := s.connect(ctx, 32)
	if err != nil {
		return err
	}
	defer cs.close()
	if slices.ContainsFunc(o.rows, row.reads) {
		if err := cs.store(ctx, o.keys); err != nil {
			return err
		}
	}
	// A few clients make many requests to the broker, and few secrets.
	few := clients{s, cs.conns[:5]}
	_, err = few.drive(ctx, create(manyNamespaces, smallValue), o.warm-time.Since(start))
	return err
}

// store writes so many secrets for reads, and reads each once.
func (cs clients) store(ctx context.Context, count int) error {
	cs.system.readable = count
	cs.system.workingSet = count
	return cs.each(ctx, count, func(c *conn, n int) error {
		return cmp.Or(c.store(storedPath(n)), c.get(storedPath(n)))
	})
}

// warmWorkingSet reads each secret of the working set at each node, since a fill has pushed them out of all caches.
func (s *system) warmWorkingSet(ctx context.Context) error {
	nodes := len(s.addrs)
	cs, err := s.connect(ctx, 8*nodes)
	if err != nil {
		return err
	}
	defer cs.close()
	return cs.each(ctx, s.workingSet*nodes, func(c *conn, n int) error { return c.get(s.workingPath(n / nodes)) })
}

// each deals the numbers below count out to the clients in turn.
func (cs clients) each(ctx context.Context, count int, do func(c *conn, n int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range cs.conns {
		group.Go(func() error {
			for n := i; n < count; n += len(cs.conns) {
				if err := cmp.Or(do(c, n), ctx.Err()); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}
